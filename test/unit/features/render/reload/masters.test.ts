import { expect, it, vi } from 'vitest';
import { forgetInterimLoad, isLoaded, mastersOf } from '../../../../../src/features/render/reload/masters.ts';
import { systemctl } from '../../../../../src/system/systemd/systemctl.ts';

/** The parent of each nginx process. */
const parents = vi.hoisted(() => new Map());
const signals = vi.hoisted(() => ({ blocked: '0000' }));
const [OLD, NEW] = [10, 20];

vi.mock('../../../../../src/system/systemd/systemctl.ts');
vi.mock('node:fs', async (original) => ({
  ...(await original()),
  readFileSync: (path) => {
    const pid = Number(path.split('/')[2]);
    if (!parents.has(pid)) return '';
    return {
      status: `Name:\tnginx\nSigBlk:\t${signals.blocked}\n`,
      stat: `${pid} (nginx) S ${parents.get(pid)}${' 1'.repeat(20)}`,
      children: [...parents.keys()].filter((one) => parents.get(one) === pid).join(' '),
      comm: 'nginx',
      cmdline: [OLD, NEW].includes(pid) ? 'nginx: master process nginx' : 'nginx: worker process',
    }[path.split('/').at(-1)];
  },
}));

it.each([OLD, NEW])("waits for both masters of nginx's binary upgrade if systemd names %i", async (main) => {
  parents.clear();
  parents.set(OLD, 1).set(11, OLD).set(NEW, OLD).set(21, NEW);
  vi.mocked(systemctl).mockResolvedValue(`MainPID=${main}\n`);
  const masters = await mastersOf(['nginx']);
  const waiting = () => masters.filter((one) => !isLoaded(one)).map(({ pid }) => pid);
  expect(waiting().sort()).toEqual([OLD, NEW]);
  parents.set(22, NEW).delete(21);
  expect(waiting()).toEqual([OLD]);
  parents.delete(OLD);
  expect(waiting()).toEqual([]);
});

it('waits for the load of a slow wrapper, although another load ended while it ran', async () => {
  parents.clear();
  parents.set(OLD, 1).set(11, OLD);
  vi.mocked(systemctl).mockResolvedValue(`MainPID=${OLD}\n`);
  const [master] = await mastersOf(['nginx']);
  parents.set(12, OLD).delete(11);
  await mastersOf(['nginx']);
  signals.blocked = '0001';
  forgetInterimLoad(master);
  const whileLoading = isLoaded(master);
  signals.blocked = '0000';
  expect([whileLoading, isLoaded(master)]).toEqual([false, true]);
});
