import { describe, expect, it } from 'vitest';
import { circles, folderCycles, layerViolations } from './layers.ts';
import { productSources, sourceOf } from './source.ts';

function violations(path: string, text: string): string[] {
  return layerViolations([sourceOf(path, text)]);
}

describe('the import graph', () => {
  it('has no import that points upward or sideways', () => {
    expect(layerViolations(productSources())).toEqual([]);
  });
});

describe('folders', () => {
  it('import each other in no cycle', () => {
    expect(folderCycles(productSources())).toEqual([]);
  });

  it('are caught in a cycle of types and subfolders, even if no file is in a cycle', () => {
    const planted = [
      sourceOf('src/a/one.ts', "import type { X } from '../b/deep/two.ts';\nimport './three.ts';"),
      sourceOf('src/a/three.ts', "import '../c/below.ts';"),
      sourceOf('src/b/deep/two.ts', ''),
      sourceOf('src/b/four.ts', "await import('../a/three.ts');"),
      sourceOf('src/c/below.ts', ''),
    ];
    expect(circles(planted)).toEqual([]);
    expect(folderCycles(planted)).toEqual(['src/a imports src/b', 'src/b imports src/a']);
  });
});

describe('files', () => {
  it('import each other in no circle', () => {
    expect(circles(productSources())).toEqual([]);
  });

  it('are caught in a circle, types and lazy imports included, but not beside one', () => {
    const planted = [
      sourceOf('src/a/one.ts', "import type { X } from './two.ts';"),
      sourceOf('src/a/two.ts', "await import('../b/three.ts');"),
      sourceOf('src/b/three.ts', "export { x } from '../a/one.ts';"),
      sourceOf('src/b/above.ts', "import '../a/one.ts';\nimport './below.ts';"),
      sourceOf('src/b/below.ts', ''),
    ];
    expect(circles(planted)).toEqual([
      'src/a/one.ts imports src/a/two.ts',
      'src/a/two.ts imports src/b/three.ts',
      'src/b/three.ts imports src/a/one.ts',
    ]);
  });
});

describe('the rule of the import graph', () => {
  it.each([
    ['an upward import', 'src/wire/a.ts', "import { x } from '../swim/x.ts';", 'wire may not import swim'],
    ['an upward type', 'src/swim/a.ts', "import type { X } from '../serf/x.ts';", 'swim may not import serf'],
    ['a type in place', 'src/swim/a.ts', "type X = import('../serf/x.ts').X;", 'swim may not import serf'],
    ['a re-export', 'src/base/a.ts', "export { x } from '../wire/x.ts';", 'base may not import wire'],
    ['a lazy import', 'src/base/a.ts', "await import('../wire/x.ts');", 'base may not import wire'],
    [
      'a sideways import',
      'src/features/jobs/a.ts',
      "import '../../handlers/x.ts';",
      'jobs may not import handlers',
    ],
    [
      'a handler that imports a feature',
      'src/handlers/a.ts',
      "import '../features/render/feature.ts';",
      'handlers may not import render',
    ],
    [
      'a feature that imports the agent',
      'src/features/checks/feature.ts',
      "import '../../agent/a.ts';",
      'checks may not import agent',
    ],
    [
      'configuration code that imports a feature',
      'src/agent/config/files/a.ts',
      "import '../../../features/checks/config.ts';",
      'config may not import checks',
    ],
    [
      'the feature API importing a feature',
      'src/feature-api/a.ts',
      "import '../features/checks/feature.ts';",
      'feature-api may not import checks',
    ],
    [
      'pure rules that import their feature',
      'src/features/duties/core/a.ts',
      "import '../notifier.ts';",
      'may not import duties',
    ],
    ['a simulator that is impure', 'src/sim/a.ts', "import '../runtime/x.ts';", 'sim may not import runtime'],
    [
      'a command that meets the agent',
      'src/cli/commands/join.ts',
      "import '../../agent/a.ts';",
      'cli may not import agent',
    ],
    [
      'a local command that exceeds its row',
      'src/cli/commands/config/a.ts',
      "import '../../../swim/x.ts';",
      'cli may not import swim',
    ],
    [
      'a client that loads the set-up at once',
      'src/cli/commands/tags.ts',
      "import '../../setup/set-up.ts';",
      'cli may not import setup',
    ],
    [
      'a set-up that imports the CLI',
      'src/setup/a.ts',
      "import type { X } from '../cli/command.ts';",
      'setup may not import cli',
    ],
    [
      'a command that meets the server',
      'src/cli/a.ts',
      "import '../servers/rpc/server/server.ts';",
      'not src/servers/rpc/server/server.ts',
    ],
    [
      'a command that loads the simulator at once',
      'src/cli/a.ts',
      "import '../sim/x.ts';",
      'cli may not import sim',
    ],
    [
      'a pure part that waits',
      'src/serf/a.ts',
      "import '../events/bus.ts';",
      'may not import src/events/bus.ts',
    ],
    ['an unknown layer', 'src/misc/a.ts', '', 'lies in no known layer'],
    ['an import of an unknown layer', 'src/base/a.ts', "import '../misc/x.ts';", 'lies in no known layer'],
    ['an import without its .ts', 'src/wire/a.ts', "import '../base/x.js';", 'is not named with its .ts'],
  ])('catches %s', (_title, path, text, complaint) => {
    const found = violations(path, text);
    expect(found).toHaveLength(1);
    expect(found[0]).toContain(complaint);
  });

  it.each([
    ['a downward import', 'src/serf/a.ts', "import { x } from '../swim/x.ts';"],
    ['an import within a layer', 'src/servers/rpc/commands/a.ts', "import { x } from '../x.ts';"],
    ['a package', 'src/servers/rpc/a.ts', "import { pack } from 'msgpackr/pack';"],
    ['the run command', 'src/cli/commands/run.ts', "const { x } = await import('../../agent/agent.ts');"],
    ['a lazy simulator', 'src/cli/commands/sim/sim.ts', "await import('../../sim/world.ts');"],
    ['the bus and its subscription', 'src/events/bus.ts', "import { x } from './subscription.ts';"],
  ])('allows %s', (_title, path, text) => {
    expect(violations(path, text)).toEqual([]);
  });
});
