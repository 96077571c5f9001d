import { Subscription } from '../../../events/subscription.ts';
import type { StreamedEvent } from '../protocol.ts';

type Next = Promise<IteratorResult<StreamedEvent, undefined>>;

/** The client's buffer for an event stream. Like the agent, it yields a gap record in place of the events that it drops. */
export class EventBuffer extends Subscription<StreamedEvent> {
  #unreported = 0;
  /** The record that follows a gap. It is taken with the gap, because a slow reader would otherwise get only gaps. */
  #afterGap: Next | undefined;

  constructor(...[{ capacity }, onEnd]: ConstructorParameters<typeof Subscription<StreamedEvent>>) {
    const onDrop = (record: StreamedEvent): void => {
      this.#unreported += record.type === 'gap' ? record.dropped : 1;
    };
    super({ capacity, onDrop }, onEnd);
  }

  override next(): Next {
    const [dropped, afterGap] = [this.#unreported, this.#afterGap];
    this.#afterGap = undefined;
    if (afterGap !== undefined || dropped === 0) return afterGap ?? super.next();
    this.#unreported = 0;
    this.#afterGap = super.next();
    return Promise.resolve({ done: false, value: { type: 'gap', dropped } });
  }

  override return(): Next {
    this.#unreported = 0;
    this.#afterGap = undefined;
    return super.return();
  }
}
