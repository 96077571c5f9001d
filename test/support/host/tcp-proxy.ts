import { createConnection, createServer, type Server } from 'node:net';

/** Forwards only TCP from one address to another, like a firewall that has no rule for UDP. */
export function proxyTcp(from: string, to: string): Promise<Server> {
  const server = createServer((near) => {
    const far = createConnection({ host: to, port: 7946 });
    near.on('error', () => far.destroy());
    far.on('error', () => near.destroy());
    near.pipe(far).pipe(near);
  });
  return new Promise((resolve) => server.listen(7946, from, () => resolve(server)));
}
