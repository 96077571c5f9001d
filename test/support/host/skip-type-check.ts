import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Makes the build of a copied checkout emit its types without checking them, which takes much of a build's time. */
export function skipTypeCheck(checkout: string): void {
  const path = join(checkout, 'tsconfig.json');
  writeFileSync(path, readFileSync(path, 'utf8').replace('"compilerOptions": {', '$& "noCheck": true,'));
}
