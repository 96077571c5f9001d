import { expect, it, onTestFinished } from 'vitest';
import { SharedReload } from '../../../../../src/features/render/reload/shared-reload.ts';
import { commands, put, scratch, spec, text } from '../samples.ts';

const files = scratch();

it.each([
  ["copies of the nginx recipe's script", true, () => text('handlers-examples/nginx/nginx-check.sh')],
  ['copies that read their own name', false, () => 'touch "$0.done"; exec "$@"'],
  ['different scripts', false, (name) => `touch ${name}; exec "$@"`],
])('shares one reload between %s: %s', async (_, isShared, script) => {
  const [first, second] = ['a', 'b'].map((name) => {
    const [target, wrapper] = [files.path(name), files.path(`${name}.sh`)];
    put(wrapper, script(name));
    const share = new SharedReload();
    share.join(
      spec(target, { commands: commands({ reload: [wrapper, 'systemctl', 'reload', 'nginx'] }) }),
      target,
    );
    onTestFinished(() => share.leave());
    return share;
  });
  await first.run(async () => ({ type: 'sent', masters: [] }));
  expect(second.result !== undefined).toBe(isShared);
});
