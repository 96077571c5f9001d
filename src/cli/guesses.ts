/** Words that users bring from other tools, with reeve's word for each. They are hints, not aliases. */

export const COMMAND_GUESSES = byGuess({
  run: ['start', 'serve', 'daemon', 'up'],
  leave: ['stop', 'shutdown'],
  members: ['list', 'ls', 'nodes', 'hosts', 'peers'],
  monitor: ['log', 'logs'],
  maint: ['maintenance'],
  'maint on': ['drain'],
  'maint off': ['undrain'],
  'force-leave': ['remove', 'rm'],
  setting: ['kv', 'set', 'get'],
  'config check': ['validate', 'config validate'],
  'job run': ['exec', 'deploy', 'job start'],
  'job cancel': ['job stop'],
  'recipe add': ['recipe install'],
});

export const FLAG_GUESSES = byGuess({
  node: ['name', 'node-name', 'host', 'member'],
  name: ['node'],
  bind: ['port', 'bind-addr', 'listen'],
  'event-handler': ['handler'],
  for: ['duration'],
});

function byGuess(table: Readonly<Record<string, readonly string[]>>): ReadonlyMap<string, string> {
  return new Map(Object.entries(table).flatMap(([word, guesses]) => guesses.map((guess) => [guess, word])));
}
