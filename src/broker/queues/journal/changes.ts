// The content of an entry: changes, each a kind and the values of `Packer`. To apply one twice does no harm.
//
//     FACTS       nextQueueId, doubtedEnd, lossEpoch, shiftMs, bootMark
//     SHAPE       space, lifetime, isAutoDelete, details      for the following queues of this entry
//     QUEUE       queue id, name
//     DELETION    queue id
//     LIST        queue id, level, bytes, mark, mayExpire, added runs, removed runs
//     CUT         queue id, level, first removed id
//     RETURNS     queue id, level, id, count
//     DEFINITION  kind, text
//     TTLS        queue id, level, count, (end, ttlMs + 1 or 0 for none)*      needs the feature `queue-rules`

import type { IdRanges } from '../model/id-ranges.ts'
import { malformed, Packer, type Unpacker } from '../model/packing.ts'
import { type KeptTtl, LIFETIMES, type MessageList, type Queue, type QueueShape } from '../model/queue.ts'
import type { JournaledState } from '../model/queue-owner.ts'
import type { QueueState } from '../model/queue-state.ts'

const ChangeKind = {
  FACTS: 1,
  SHAPE: 2,
  QUEUE: 3,
  DELETION: 4,
  LIST: 5,
  CUT: 6,
  RETURNS: 7,
  DEFINITION: 8,
  TTLS: 9,
} as const

/** Collects the changes of one journal entry. */
export class JournalChanges {
  readonly #out = new Packer()
  #shape: QueueShape | undefined

  get bytes(): number {
    return this.#out.end
  }

  /** Returns the encoded changes and starts a new entry. The result is valid until the next change. */
  finishEntry(): Buffer {
    const bytes = this.#out.buffer.subarray(0, this.#out.end)
    this.#out.clear()
    this.#shape = undefined
    return bytes
  }

  facts({ bootMark, doubtedEnd, lossEpoch, nextQueueId, shiftMs }: QueueState): void {
    this.#out.number(ChangeKind.FACTS).number(nextQueueId).number(doubtedEnd).number(lossEpoch)
    this.#out.signed(shiftMs).text(bootMark)
  }

  queue({ id, name, shape }: Queue): void {
    if (shape !== this.#shape) {
      this.#out.number(ChangeKind.SHAPE).text(shape.space).number(LIFETIMES.indexOf(shape.lifetime))
      this.#out.number(Number(shape.isAutoDelete)).text(shape.details)
      this.#shape = shape
    }
    this.#out.number(ChangeKind.QUEUE).number(id).text(name)
  }

  deletion(queue: Queue): void {
    this.#out.number(ChangeKind.DELETION).number(queue.id)
  }

  list(queue: Queue, list: MessageList, added: IdRanges, removed: IdRanges): void {
    this.#beginListChange(ChangeKind.LIST, queue, list)
      .number(list.bytes)
      .number(list.mark)
      .number(Number(list.mayExpire))
    this.#out.ranges(added).ranges(removed)
  }

  cut(queue: Queue, list: MessageList, id: number): void {
    this.#beginListChange(ChangeKind.CUT, queue, list).number(id)
  }

  returns(queue: Queue, list: MessageList, id: number, count: number): void {
    this.#beginListChange(ChangeKind.RETURNS, queue, list).number(id).number(count)
  }

  ttls(queue: Queue, list: MessageList, ttls: readonly KeptTtl[]): void {
    this.#beginListChange(ChangeKind.TTLS, queue, list).number(ttls.length)
    for (const { end, ttlMs } of ttls) this.#out.number(end).number(Number.isFinite(ttlMs) ? ttlMs + 1 : 0)
  }

  definition(kind: number, text: string): void {
    this.#out.number(ChangeKind.DEFINITION).number(kind).text(text)
  }

  #beginListChange(kind: number, queue: Queue, list: MessageList): Packer {
    return this.#out.number(kind).number(queue.id).number(list.level)
  }
}

/** Applies a journal entry to the state. @throws MqError badRecord; the error of a `JournaledState` */
export function applyChanges(
  input: Unpacker,
  state: QueueState,
  all: ReadonlyMap<number, JournaledState>,
): void {
  let shape: QueueShape | undefined
  while (!input.isAtEnd) {
    const kind = input.number()
    switch (kind) {
      case ChangeKind.FACTS:
        state.nextQueueId = Math.max(state.nextQueueId, input.number())
        state.doubtedEnd = input.number()
        state.lossEpoch = input.number()
        state.shiftMs = input.signed()
        state.bootMark = input.text()
        break
      case ChangeKind.SHAPE:
        shape = state.internShape({
          space: input.text(),
          lifetime: requireDefined(LIFETIMES[input.number()]),
          isAutoDelete: input.number() === 1,
          details: input.text(),
        })
        break
      case ChangeKind.QUEUE:
        state.define(input.number(), input.text(), requireDefined(shape))
        break
      case ChangeKind.DELETION:
        state.delete(state.byId(input.number()))
        break
      case ChangeKind.DEFINITION:
        requireDefined(all.get(input.number())).apply(input.text())
        break
      default:
        applyToList(kind, input, state.byId(input.number()).listAt(input.number()))
    }
  }
}

function applyToList(kind: number, input: Unpacker, list: MessageList): void {
  if (kind === ChangeKind.CUT) list.cut(input.number())
  else if (kind === ChangeKind.RETURNS) list.setReturns(input.number(), input.number())
  else if (kind === ChangeKind.TTLS) list.ttls = readTtls(input)
  else if (kind === ChangeKind.LIST) {
    list.bytes = input.number()
    list.mark = input.number()
    list.mayExpire = input.number() === 1
    list.add(input.ranges())
    list.remove(input.ranges())
  } else throw malformed()
}

function readTtls(input: Unpacker): KeptTtl[] {
  const ttls: KeptTtl[] = []
  for (let left = input.number(); left > 0; left--)
    ttls.push({ end: input.number(), ttlMs: (input.number() || Number.POSITIVE_INFINITY) - 1 })
  return ttls
}

function requireDefined<Value>(value: Value | undefined): Value {
  if (value === undefined) throw malformed()
  return value
}
