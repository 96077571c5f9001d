import './lib/require-node.mjs';

await import('./test/main.ts');
