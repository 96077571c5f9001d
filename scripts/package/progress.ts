/** Returns a function that prints the next of `total` steps, with the time since the start. */
export function progress(total: number, print: (line: string) => void): (step: string) => void {
  const began = performance.now();
  let count = 0;
  return (step) => {
    count += 1;
    print(`[${count}/${total}] ${step} (${Math.round((performance.now() - began) / 1_000)} s elapsed)\n`);
  };
}
