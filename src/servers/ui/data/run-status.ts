import { useEffect, useRef, useState } from 'preact/hooks';
import type { RunSummary } from '../../../api/jobs.ts';
import type { PublicRunStatus } from '../../../api/public-status.ts';
import { read } from './api.ts';

/**
 * While `isWanted` is true, fetches the status of a run whenever the list of runs has been reloaded. Only one request
 * runs at a time, because the response for thousands of targets can take longer than the interval between two reloads.
 */
export function useRunStatus(
  run: RunSummary,
  isWanted: boolean,
): [found: PublicRunStatus | undefined, hasFailed: boolean] {
  const [loaded, setLoaded] = useState<PublicRunStatus>();
  const [hasFailed, setHasFailed] = useState(false);
  const queue = useRef(Promise.resolve());
  useEffect(() => {
    let isLatest = isWanted;
    queue.current = queue.current.then(async () => {
      if (!isLatest) return;
      const path = `v1/jobs/${encodeURIComponent(run.id)}`;
      const status = await read<PublicRunStatus>(path).catch(() => undefined);
      setHasFailed(status === undefined);
      if (status !== undefined) setLoaded(status);
    });
    return () => {
      isLatest = false;
    };
  }, [run, isWanted]);
  // The list shows sooner that a run has ended or lost its coordinator, because the status waits for other members.
  const isOutdated = loaded?.state === 'running' && run.state !== 'running';
  return [isWanted && !isOutdated ? loaded : undefined, hasFailed];
}
