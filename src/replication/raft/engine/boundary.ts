// Codecs for the buffers between JavaScript and the WebAssembly Raft engine. engine/README.md has the layouts.

import { MqError } from '../../../base/errors.ts'
import { unpooledCopy } from '../../../base/own-memory.ts'
import type { EngineEntry, EngineMessage, EngineOptions, NodeChange, Ready } from './engine.ts'

const NUMBER_BYTES = 8
const ROLES = ['follower', 'candidate', 'leader'] as const
const MESSAGE_KINDS = ['append', 'snapshot', 'vote', 'timeoutNow', 'other'] as const
const CHANGE_KINDS = ['addLearner', 'addVoter', 'remove'] as const
const EMPTY_LIST: readonly never[] = Object.freeze([])

export function kindCode(change: NodeChange | undefined): number {
  return change === undefined ? 0 : CHANGE_KINDS.indexOf(change.kind) + 1
}

export function encodeNodes(voters: readonly number[], learners: readonly number[]): Buffer {
  return encodeNumbers([voters.length, ...voters, learners.length, ...learners])
}

export function encodeOptions(options: EngineOptions): Buffer {
  const { node, heartbeatTicks, electionTicks, inFlightMax, messageBytesMax, stored } = options
  const { applied, term, vote, committed, base, entries } = stored
  return Buffer.concat([
    encodeNumbers([node, heartbeatTicks, electionTicks.min, electionTicks.max, inFlightMax, messageBytesMax]),
    encodeNumbers([applied, term, vote, committed, base.index, base.term]),
    encodeNodes(stored.voters, stored.learners),
    encodeNumbers([entries.length]),
    ...entries.flatMap(({ index, term, change, data }) => [
      encodeNumbers([index, term, kindCode(change), change?.node ?? 0, data.length]),
      data,
    ]),
  ])
}

function encodeNumbers(numbers: readonly number[]): Buffer {
  const bytes = Buffer.allocUnsafe(numbers.length * NUMBER_BYTES)
  let at = 0
  for (const number of numbers) at = bytes.writeDoubleLE(number, at)
  return bytes
}

/** The buffers of the result are views of `bytes`. */
export function decodeReady(bytes: Buffer): Ready {
  const reader = new Reader(bytes)
  return {
    number: reader.number(),
    role: nameOfCode(ROLES, reader.number()),
    leader: reader.number(),
    term: reader.number(),
    vote: reader.number(),
    applicable: reader.number(),
    snapshot: readSnapshot(reader),
    entries: reader.list(readEntry),
    messages: reader.list(readMessage),
    persistedMessages: reader.list(readMessage),
  }
}

function readSnapshot(reader: Reader): Ready['snapshot'] {
  const index = reader.number()
  const term = reader.number()
  return index === 0 ? undefined : { index, term }
}

function readEntry(reader: Reader): EngineEntry {
  const index = reader.number()
  const term = reader.number()
  const kind = reader.number()
  const node = reader.number()
  const change = kind === 0 ? undefined : { kind: nameOfCode(CHANGE_KINDS, kind - 1), node }
  // Copy the bytes for long-term use, because the Raft log keeps tens of thousands of entries.
  return { index, term, change, data: unpooledCopy(reader.bytes()) }
}

function readMessage(reader: Reader): EngineMessage {
  return {
    to: reader.number(),
    kind: nameOfCode(MESSAGE_KINDS, reader.number()),
    term: reader.number(),
    position: { index: reader.number(), term: reader.number() },
    entryCount: reader.number(),
    bytes: reader.bytes(),
  }
}

function nameOfCode<Name>(names: readonly Name[], code: number): Name {
  const name = names[code]
  if (name === undefined) throw new MqError('internal', `${code} is not the code of ${names.join(', ')}`)
  return name
}

class Reader {
  readonly #bytes: Buffer
  #at = 0

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  number(): number {
    this.#at += NUMBER_BYTES
    return this.#bytes.readDoubleLE(this.#at - NUMBER_BYTES)
  }

  bytes(): Buffer {
    const length = this.number()
    this.#at += length
    return this.#bytes.subarray(this.#at - length, this.#at)
  }

  list<Item>(read: (reader: Reader) => Item): readonly Item[] {
    const count = this.number()
    if (count === 0) return EMPTY_LIST
    const items: Item[] = []
    while (items.length < count) items.push(read(this))
    return items
  }
}
