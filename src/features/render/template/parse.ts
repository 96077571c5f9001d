// Runs the liquidjs parser in small steps and in linear time. `Liquid.parse` cannot be paused. That method
// also takes quadratic time, because it removes each token from the front of an array. This module parses the
// innermost blocks first, so each call into the library is short.

import {
  type CaseTag,
  type Liquid,
  LiquidTag,
  ParseError,
  Parser,
  TagToken,
  type Template,
  Tokenizer,
  type TopLevelToken,
  TypeGuards,
} from 'liquidjs';
import type { Steps } from '../../../system/time-slices.ts';
import { withNumericBranches } from './numbers.ts';

/** The limit on nested blocks. Each enclosing loop makes variable lookups slower. */
export const MAX_NESTING = 5_000;

/** The limit on nested `liquid` tags. Each level scans the same content again. */
const MAX_LIQUID_NESTING = 8;

/**
 * The maximum length of an expression. The limit exists because the parser cannot pause inside an expression. Quoted
 * strings are cheap to parse and do not count towards the limit.
 */
const MAX_EXPRESSION_LENGTH = 64 << 10;

const BRANCHES_PER_STEP = 500;

/** The tags that open a block. The closing tag is `end` followed by the tag's name, such as `endcase`. */
const BLOCKS = ['capture', 'case', 'comment', 'for', 'if', 'raw', 'unless'];

/** Blocks whose content is not parsed. */
const VERBATIM = ['comment', 'raw'];

type Parsed = ReturnType<Parser['parseToken']>;

interface OpenBlock {
  readonly tag: TagToken;
  /** The tokens directly inside the block. A nested block is represented by its opening tag. */
  readonly tokens: TopLevelToken[];
}

/** Parses a template in steps that can be paused. The result is the same as that of `engine.parse(text)`. */
export function* parse(engine: Liquid, text: string): Steps<Template[]> {
  const tokenizer = new Tokenizer(text, engine.options.operators);
  const tokens: TopLevelToken[] = [];
  while (!tokenizer.end()) {
    tokens.push(tokenizer.readTopLevelToken(engine.options));
    yield;
  }
  return yield* new BottomUpParser(engine).parseAll(withWhitespaceControl(engine, tokens), 0);
}

/** Trims whitespace for `{%-` and `-%}`, by passing the tokens through the library's `readTopLevelTokens`. */
function withWhitespaceControl(engine: Liquid, tokens: readonly TopLevelToken[]): readonly TopLevelToken[] {
  const replay = new Tokenizer('', undefined, undefined, [0, tokens.length]);
  replay.readTopLevelToken = () => tokens[replay.p++] as TopLevelToken;
  return replay.readTopLevelTokens(engine.options);
}

class BottomUpParser {
  readonly #engine: Liquid;
  readonly #parser: Parser;
  /**
   * The nested blocks and tokens that are already parsed. These results are reused when the enclosing block is parsed.
   */
  readonly #parsed = new Map<TopLevelToken, Parsed>();

  constructor(engine: Liquid) {
    this.#engine = engine;
    this.#parser = new Parser(engine);
    const parseToken = this.#parser.parseToken.bind(this.#parser);
    this.#parser.parseToken = (token, rest) => this.#parsed.get(token) ?? parseToken(token, rest);
  }

  /** @param depth how many `liquid` tags enclose these tokens */
  *parseAll(tokens: readonly TopLevelToken[], depth: number): Steps<Template[]> {
    const templates: Template[] = [];
    const open: OpenBlock[] = [];
    const add = (token: TopLevelToken, template: Parsed): void => {
      const parent = open.at(-1);
      if (parent === undefined) templates.push(template);
      else {
        parent.tokens.push(token);
        this.#parsed.set(token, template);
      }
    };
    for (const token of tokens) {
      yield;
      const block = open.at(-1);
      const tag = TypeGuards.isTagToken(token) ? token : undefined;
      if (block === undefined || !VERBATIM.includes(block.tag.name)) refuseLongExpression(token);
      if (block !== undefined && tag?.name === `end${block.tag.name}`) {
        block.tokens.push(token);
        open.pop();
        add(block.tag, yield* this.#parseInBatches(block));
      } else if (block !== undefined && this.#isLeftTo(block, tag)) {
        block.tokens.push(token);
      } else if (tag !== undefined && BLOCKS.includes(tag.name)) {
        open.push({ tag, tokens: [] });
        if (open.length > MAX_NESTING) throw tooDeep(tag, MAX_NESTING);
      } else if (tag?.name === 'liquid') {
        add(tag, yield* this.#parseLiquidTag(tag, depth));
      } else {
        add(token, this.#parseSingleToken(token, depth));
      }
    }
    // Pass an unclosed block to the library anyway, so that the user gets the library's error message.
    const unclosed = open.at(-1);
    if (unclosed !== undefined) yield* this.#parseInBatches(unclosed);
    return templates;
  }

  /**
   * True if the enclosing block must parse this token. Such tokens are verbatim content, `else`, `elsif`,
   * `when` and unknown tags.
   */
  #isLeftTo(block: OpenBlock, tag: TagToken | undefined): boolean {
    return VERBATIM.includes(block.tag.name) || (tag !== undefined && !this.#engine.tags[tag.name]);
  }

  /** Parses text, an output, or a tag that contains no other tags. */
  #parseSingleToken(token: TopLevelToken, depth: number): Parsed {
    if (TypeGuards.isTagToken(token) && token.name === '#' && depth === 0) {
      // Collapse blank lines in an inline comment. The library checks such lines in quadratic time.
      Object.assign(token, { args: token.args.replace(/\n\s+/g, '\n') });
    }
    return this.#parser.parseToken(token, []);
  }

  /** Parses a block with many branches as several shorter blocks, and joins their branches. */
  *#parseInBatches({ tag, tokens }: OpenBlock): Steps<Parsed> {
    const cuts = cutsOf(tag, tokens);
    if (cuts.length === 0) return this.#parseBlock({ tag, tokens });
    const closing = new TagToken(`{%end${tag.name}%}`, 0, tag.name.length + 7, this.#engine.options);
    const { p } = tag.tokenizer;
    const branches: CaseTag['branches'] = [];
    for (let batch = 0; ; batch += 1) {
      const isLast = batch === cuts.length;
      const part = [...tokens.slice(cuts[batch - 1] ?? 0, cuts[batch]), ...(isLast ? [] : [closing])];
      tag.tokenizer.p = p;
      const parsed = this.#parseBlock({ tag, tokens: part }) as CaseTag;
      // The opening tag of an `if` or `unless` block also counts as a branch. Every batch repeats that opening tag.
      branches.push(...parsed.branches.slice(batch === 0 || tag.name === 'case' ? 0 : 1));
      if (isLast) return Object.assign(parsed, { branches });
      yield;
    }
  }

  #parseBlock({ tag, tokens }: OpenBlock): Parsed {
    // Tags consume their tokens with `shift`. On the reversed array, `pop` removes the same token in constant time.
    const rest = Object.assign(tokens.reverse(), { shift: Array.prototype.pop });
    return withNumericBranches(this.#parser.parseToken(tag, rest));
  }

  *#parseLiquidTag(tag: TagToken, depth: number): Steps<LiquidTag> {
    if (depth === MAX_LIQUID_NESTING) throw tooDeep(tag, MAX_LIQUID_NESTING);
    const lines: TopLevelToken[] = [];
    while (!tag.tokenizer.end()) {
      const line = tag.tokenizer.readLiquidTagToken(this.#engine.options);
      if (line !== undefined) lines.push(line);
      yield;
    }
    // The tag's tokenizer has reached the end of its input, so the constructor parses nothing.
    const parsed = new LiquidTag(tag, [], this.#engine, this.#parser);
    parsed.templates = yield* this.parseAll(lines, depth + 1);
    return parsed;
  }
}

/** The indexes at which a block's tokens are cut into batches. Everything from `else` on stays in the last batch. */
function cutsOf({ name }: TagToken, tokens: readonly TopLevelToken[]): readonly number[] {
  const branch = { case: 'when', if: 'elsif', unless: 'elsif' }[name];
  const starts: number[] = [];
  for (const [index, token] of tokens.entries()) {
    if (!TypeGuards.isTagToken(token)) continue;
    if (token.name === 'else') break;
    if (token.name === branch) starts.push(index);
  }
  return starts.filter((_start, count) => count > 0 && count % BRANCHES_PER_STEP === 0);
}

function refuseLongExpression(token: TopLevelToken): void {
  if (token.size() <= MAX_EXPRESSION_LENGTH || TypeGuards.isHTMLToken(token)) return;
  if (TypeGuards.isTagToken(token) && ['liquid', '#'].includes(token.name)) return;
  if (token.getText().replace(/"[^"]*"|'[^']*'|\s+/g, '').length <= MAX_EXPRESSION_LENGTH) return;
  const problem = `an expression is longer than ${MAX_EXPRESSION_LENGTH} characters; split the expression with assign`;
  throw new ParseError(new Error(problem), token);
}

function tooDeep(tag: TagToken, limit: number): ParseError {
  return new ParseError(new Error(`tag "${tag.name}" is nested more than ${limit} levels deep`), tag);
}
