import { type Context, filters, type Liquid } from 'liquidjs';

type Join = (this: { readonly context: Context }, ...values: unknown[]) => string;

/**
 * Makes `append` and `prepend` count only the added text towards the memory limit, because the result shares the memory of
 * the old text. Otherwise a loop that extends one string would reach the limit with about a thousand members.
 */
export function registerJoiningFilters(engine: Liquid): void {
  for (const name of ['append', 'prepend']) {
    const join = filters[name] as Join;
    engine.registerFilter(name, function (text: unknown, ...values: unknown[]) {
      if (typeof text !== 'string') return join.call(this, text, ...values);
      const added = join.call(this, '', ...values);
      return name === 'append' ? text + added : added + text;
    });
  }
}
