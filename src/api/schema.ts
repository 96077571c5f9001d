// The valibot schemas that declare the API. This module defines its own types for the schemas, because the published
// .d.ts files must not import valibot. Users do not have valibot installed, because reeve bundles it.

import * as v from 'valibot';

export interface Schema<T = unknown, Kind extends string = string> {
  readonly type: Kind;
  /** Carries the type `T` for type inference. This property is never set at run time. */
  readonly '~value'?: T;
}

export type Infer<S extends Schema> = Required<S>['~value'];

export interface Optional<S extends Schema> extends Schema<Infer<S>, 'exact_optional'> {
  readonly wrapped: S;
}

type Fields = Readonly<Record<string, Schema>>;
type Merged<T> = { [K in keyof T]: T[K] } & {};
type Shape<F extends Fields> = Merged<
  { readonly [K in keyof F as F[K] extends Optional<Schema> ? never : K]: Infer<F[K]> } & {
    readonly [K in keyof F as F[K] extends Optional<Schema> ? K : never]?: Infer<F[K]>;
  }
>;

/** The field types that RPC can carry in a request. */
export type Parameter = typeof text | typeof count | typeof flag | typeof texts;

export interface RequestSchema<T = unknown> extends Schema<T> {
  readonly entries: Readonly<Record<string, Parameter | Optional<Parameter>>>;
}

const toValibot = (schema: Schema): v.GenericSchema => schema as v.GenericSchema;

export const text: Schema<string, 'string'> = v.string();
/** A timestamp in ISO 8601 format, in UTC. */
export const time: Schema<string, 'string'> = v.pipe(v.string(), v.isoTimestamp());
export const flag: Schema<boolean, 'boolean'> = v.boolean();
export const number: Schema<number, 'number'> = v.number();
export const count: Schema<number, 'number'> = v.pipe(v.number(), v.integer(), v.minValue(0));
export const duration: Schema<number, 'number'> = v.pipe(v.number(), v.minValue(0));
export const point: Schema<readonly [x: number, y: number]> = v.pipe(v.array(v.number()), v.length(2));
export const texts: Schema<readonly string[], 'array'> = v.array(v.string());
export const nonEmptyTexts: Schema<readonly string[]> = v.pipe(v.array(v.string()), v.minLength(1));

export const oneOf = <const T extends string>(values: readonly T[]): Schema<T> => v.picklist(values);
export const list = <T>(item: Schema<T>): Schema<readonly T[]> => v.array(toValibot(item));
export const nullable = <T>(value: Schema<T>): Schema<T | null> => v.nullable(toValibot(value));
export const map = <T>(value: Schema<T>): Schema<Readonly<Record<string, T>>> =>
  v.record(v.string(), toValibot(value));
export const optional = <S extends Schema>(value: S) =>
  v.exactOptional(toValibot(value)) as Schema as Optional<S>;
export const object = <F extends Fields>(fields: F): Schema<Shape<F>> =>
  v.object(fields as Fields as v.ObjectEntries);
export const request = <F extends RequestSchema['entries']>(fields: F) =>
  object(fields) as RequestSchema<Shape<F>>;

/** Adds a condition. Like the next schemas, this is for stored data, and has no equivalent in the OpenAPI document. */
export const where = <T>(value: Schema<T>, holds: (value: T) => boolean): Schema<T> =>
  v.pipe(toValibot(value) as v.GenericSchema<T>, v.check(holds));
export const unknown: Schema = v.unknown();
/** Gives `fallback` for a missing or invalid value. */
export const or = <T, const F>(value: Schema<T>, fallback: F): Schema<T | F> =>
  v.fallback(toValibot(value), () => fallback);
/** A list whose invalid items are skipped. */
export const validItems = <T>(item: Schema<T>): Schema<readonly T[]> =>
  v.pipe(
    v.array(toValibot(or(item, undefined))),
    v.filterItems((element) => element !== undefined),
  );

/** Returns a type guard, for callers that keep the fields that the schema does not know. */
export const guard =
  <T>(schema: Schema<T>) =>
  (value: unknown): value is T =>
    v.is(toValibot(schema), value);

/** Validates `value` and returns it without unknown fields. Returns undefined if `value` does not match the schema. */
export function parse<T>(schema: Schema<T>, value: unknown): T | undefined {
  const result = v.safeParse(toValibot(schema), value);
  return result.success ? (result.output as T) : undefined;
}
