import { describe, expect, it } from 'vitest';
import { fieldRules } from '../../../../../src/features/render/template/grammar.ts';
import { compileTemplate } from '../../../../../src/features/render/template/template.ts';
import { templateValues } from '../../../../../src/features/render/template/values.ts';
import { runAtOnce } from '../../../../../src/system/time-slices.ts';
import { host } from '../samples.ts';

const vars = new Map([['switch', 'color']]);
const members = [host('a', 1, { color: 'blue' }), host('b', 2, { color: 'green' }), host('c', 3)];

function rendered(text: string, settings: Record<string, string>, fields: Record<string, string> = {}) {
  return runAtOnce(
    compileTemplate('test', text).renderInSteps(
      templateValues({
        self: host('a', 1),
        members,
        vars,
        settings: new Map(Object.entries(settings)),
        settingRules: fieldRules(new Map(Object.entries(fields))),
      }),
    ),
  );
}

describe('cluster settings in a template', () => {
  it.each([
    ['{{ settings.color }} {{ settings["app.version"] }}', 'green {{ v42 }}'],
    ['{{ settings.absent | default: "x" }}{% if settings.absent %}y{% endif %}', 'x'],
    ['{% for s in settings %}{{ s[0] }};{% endfor %}', 'app.version;color;'],
    ['{% assign settings = "mine" %}{{ settings }}', 'mine'],
    ['{% if false %}{% assign settings = 1 %}{% endif %}{% unless settings %}unset{% endunless %}', 'unset'],
    ['{% for settings in (1..2) %}{{ settings }}{% endfor %}{{ settings.color }}', '12green'],
  ])('renders %s', (text, expected) => {
    expect(rendered(text, { color: 'green', 'app.version': '{{ v42 }}' })).toBe(expected);
  });

  it.each(['size', 'first', 'last', 'length', 'constructor', '__proto__', 'toString', 'toLiquid', 'next'])(
    'treats %s like any other key of settings, vars and tags',
    (key) => {
      const text = ['settings', 'vars', 'self.tags']
        .map(
          (map) =>
            `{{ ${map}.${key} | default: 8 }}{% if ${map}["${key}"] %}!{% endif %}{% for p in ${map} %}.{% endfor %}`,
        )
        .join(' ');
      const template = compileTemplate('test', text);
      const withKey = (name: string) => {
        const map = new Map([[name, 'x']]);
        return runAtOnce(
          template.renderInSteps(
            templateValues({ self: { ...host('a', 1), tags: map }, members, vars: map, settings: map }),
          ),
        );
      };
      expect(rendered('{{ settings | size }}', { [key]: '7' })).toBe('1');
      expect(withKey('other')).toBe('8. 8. 8.');
      expect(withKey(key)).toBe('x!. x!. x!.');
      expect(() => rendered(`{{ settings.${key} }}`, {})).toThrow(`setting set ${key} VALUE`);
      expect(compileTemplate('test', `{{ settings.${key} }}`).settingKeys(vars)).toEqual([key]);
    },
  );

  it.each(['{{ settings.color }}', '{{ settings[vars.switch] }}'])('names the missing key of %s', (text) => {
    expect(() => rendered(text, {})).toThrow("run 'reeve setting set color VALUE'");
  });

  it('refuses a line break only in a value that the template reads, unless a rule allows line breaks', () => {
    const settings = { motd: 'one\ntwo', color: 'green' };
    expect(rendered('{{ settings.color }}', settings)).toBe('green');
    expect(() => rendered('{{ settings.motd | default: "" }}', settings)).toThrow('could add lines');
    expect(() => rendered('{% for s in settings %}{{ s[1] }}{% endfor %}', settings)).toThrow(
      'could add lines',
    );
    expect(rendered('{{ settings.motd }}', settings, { 'settings.motd': '/(?s).*/' })).toBe('one\ntwo');
  });

  it.each(['settings.port', 'settings.*'])('validates a value with the rule for %s', (field) => {
    expect(() => rendered('{{ settings.port }}', { port: '80 backup' }, { [field]: 'port' })).toThrow(
      `the setting 'port' is "80 backup", which is not a port`,
    );
  });

  it.each([
    ['{{ self.name }}', []],
    ['{{ settings.a }}{% if settings["b.c"] %}{{ settings.a }}{% endif %}', ['a', 'b.c']],
    ['{{ settings[vars.switch] }}{{ settings[vars.unset] }}', ['color']],
    ['{% assign settings = 1 %}{{ settings }}', []],
    ['{{ settings[self.name] }}', undefined],
    ['{{ settings.a }}{% for s in settings %}{% endfor %}', undefined],
  ])('finds the keys that %s reads', (text, keys) => {
    expect(compileTemplate('test', text).settingKeys(vars)).toEqual(keys);
  });

  it('selects the active side of a switch, and refuses a value that no member has', () => {
    const text = '{{ members | only_active: "color", settings.color | map: "name" | join }}';
    expect(rendered(text, { color: 'green' })).toBe('b');
    expect(() => rendered(text, { color: 'gren' })).toThrow('no listed member or instance has color="gren"');
    expect(() => rendered(text, { color: '' })).toThrow('would remove every server');
  });
});
