import { OPERATION_LIST, type OperationHandlers, type OperationName } from '../../../src/api/operations.ts';

/** Handlers that report each call and reply with an empty object. A test overrides those whose replies it reads. */
export function stubOperations(onCall?: (name: OperationName, request: unknown) => void): OperationHandlers {
  const stub = (name: OperationName) => (request: unknown) => {
    onCall?.(name, request);
    return {};
  };
  return Object.fromEntries(
    OPERATION_LIST.map(([name]) => [name, stub(name)]),
  ) as unknown as OperationHandlers;
}
