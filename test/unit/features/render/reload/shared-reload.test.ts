import { expect, it, onTestFinished } from 'vitest';
import { SharedReload } from '../../../../../src/features/render/reload/shared-reload.ts';
import { commands, put, scratch, spec, text } from '../samples.ts';

const files = scratch();

const NGINX = 'COPY --reload nginx nginx.conf / -g';

it.each([
  ['/usr/bin/sudo -n', '', true],
  ['timeout -k 1 20s', '', true],
  ['timeout 20 publish', '', false],
  ['COPY', '', false],
  [NGINX, '', true],
  [`${NGINX} publish`, '', false],
  [NGINX, 'cp "$REEVE_TARGET" /srv', false],
])('shares one reload behind `%s`, with the edit `%s`: %s', async (wrapper, edit, isShared) => {
  const [first, second] = ['a', 'b'].map((name) => {
    const [target, copy] = [files.path(name), files.path(`${name}.sh`)];
    put(copy, text('handlers-examples/nginx/nginx-check.sh') + edit);
    const reload = `${wrapper} systemctl reload nginx`.split(' ').map((word) => word.replace('COPY', copy));
    const share = new SharedReload();
    share.join(spec(target, { name, commands: commands({ reload }) }), target);
    onTestFinished(() => share.leave());
    return share;
  });
  await first.run(async () => ({ type: 'sent', masters: [] }));
  expect(second.result !== undefined).toBe(isShared);
});
