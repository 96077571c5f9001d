import ts from 'typescript';
import { placeOf, type Source, walk } from './source.ts';

/** The synchronous functions of `node:fs` that change a file. Each stops the event loop while the disk is stalled. */
const BLOCKING =
  /^(?:writev?|writeFile|appendFile|f(?:data)?sync|rename|unlink|rm|rmdir|mkdir|mkdtemp|(?:sym)?link|cp|copyFile|f?truncate|[fl]?(?:chmod|chown|utimes))Sync$/;

/** The files and folders that may call such functions, with the reason. */
export const MAY_BLOCK: Readonly<Record<string, string>> = {
  'bin/': 'writes the code cache at installation, or once when the process exits',
  'src/cli/': 'runs in client commands',
  'src/setup/': 'runs in client commands',
  'src/recipes/': 'runs in client commands',
  'src/features/jobs/signing/sign.ts': 'runs in client commands',
  'src/system/log/output.ts': 'writes to a pipe, or to a file while the process exits',
  'src/system/programs/pipes.ts': 'writes to non-blocking pipes',
  'src/system/process-name.ts': 'writes to /proc',
  'src/servers/rpc/socket-path.ts': 'sets the permissions of the RPC socket once, when it is opened',
  'src/system/clients/socket-file.ts': 'sets the permissions of a socket once, when it is opened',
};

/** Every mention of a blocking function, one line each. */
export function blockingWrites(sources: readonly Source[]): string[] {
  const found: string[] = [];
  for (const source of sources) {
    walk(source.ast, (node) => {
      if (ts.isIdentifier(node) && BLOCKING.test(node.text))
        found.push(
          `${placeOf(source, node)}: ${node.text} blocks the event loop; use a store or src/system/files/files.ts`,
        );
    });
  }
  return found;
}
