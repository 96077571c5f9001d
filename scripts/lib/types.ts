import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { COMPILER, ROOT, run } from './project.ts';

/** The declarations and the compiler's incremental state. `npm run check` and the build share them. */
const CACHE = join(ROOT, '.build/types');

/** Checks the sources that have changed since the last check, and resolves to the exit code. Needs the build lock. */
export function checkTypes(): Promise<number> {
  const output = ['--outDir', CACHE, '--emitDeclarationOnly', '--noEmitOnError'];
  return run(process.execPath, [COMPILER, '-p', 'tsconfig.json', '--incremental', ...output]);
}

/** Writes one file with those declarations of the last check that the package's export uses. */
export async function writeDeclarations(target: string): Promise<void> {
  const { generateDtsBundle } = await import('dts-bundle-generator');
  const entry = {
    filePath: join(CACHE, 'src/index.d.ts'),
    output: { exportReferencedTypes: false, noBanner: true },
  };
  const [text = ''] = generateDtsBundle([entry], { preferredConfigPath: join(ROOT, 'tsconfig.json') });
  mkdirSync(join(target, 'src'), { recursive: true });
  writeFileSync(join(target, 'src/index.d.ts'), text);
}
