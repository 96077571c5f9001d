/** A sample's value, followed by its label values. Samples that have the same labels are added up. */
export type Value = readonly [value: number, ...labels: string[]];

export interface MetricFamily {
  readonly name: string;
  readonly type: 'counter' | 'gauge';
  readonly help: string;
  readonly labels: readonly string[];
  readonly values: readonly Value[];
}

export function gauge(
  name: string,
  help: string,
  labels: readonly string[],
  values: readonly Value[],
): MetricFamily {
  return { name, type: 'gauge', help, labels, values };
}

/** Defines a counter. `name` must end in `_total`. */
export function counter(
  name: string,
  help: string,
  labels: readonly string[],
  values: readonly Value[],
): MetricFamily {
  return { name, type: 'counter', help, labels, values };
}
