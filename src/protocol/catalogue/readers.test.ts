import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MqError } from '../../base/errors.ts'
import { randomBelow } from '../../base/host/simulated/random-range.ts'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'
import type { Request } from '../frame/request.ts'
import { JsonFields } from '../json/json-fields.ts'
import type { PeerCall } from '../peer/peer-call.ts'
import { QUOTAS, USERS } from './access-kinds.ts'
import { ADOPT_GROUP, LIST_VERSIONS, RESOLVE_DISPUTES, SET_KEEPER } from './adoption.ts'
import {
  AWAIT_CATALOGUE,
  COMMIT_CATALOGUE,
  GET_CATALOGUE_HEAD,
  GET_CATALOGUE_OVERVIEW,
  LIST_CATALOGUE,
  PROBE_CATALOGUE,
  READ_CATALOGUE,
} from './calls.ts'
import { CLUSTER } from './cluster.ts'
import { CONSUMER_GROUPS, LEFTOVER_OFFSETS } from './consumer-groups.ts'
import { DISPUTES } from './disputes.ts'
import { GET_CONSUMER_GROUPS, GET_COPY_PROGRESS, GET_OBSTACLES, GET_REMAINING_DATA } from './drain-calls.ts'
import { SUBSTITUTES } from './drains.ts'
import type { EntryKind } from './entry.ts'
import { valueIn } from './entry-log.ts'
import { GROUP_REPORT } from './group-report.ts'
import { GROUPS } from './groups.ts'
import { MACHINES } from './machines.ts'
import { decodeOperations, decodePlannedOperation, OPERATIONS } from './operations.ts'
import { TOPICS } from './topics.ts'
import { VHOSTS } from './vhosts.ts'
import { WATCHERS } from './watchers.ts'

type Reader = (text: string) => unknown

const KINDS: readonly EntryKind<unknown>[] = [
  ...[CLUSTER, GROUPS, DISPUTES, WATCHERS, USERS, QUOTAS, TOPICS],
  ...[CONSUMER_GROUPS, LEFTOVER_OFFSETS, SUBSTITUTES, VHOSTS, MACHINES, OPERATIONS],
]

const CALLS: Readonly<Record<string, Pick<PeerCall<unknown, unknown>, 'decode' | 'decodeResult'>>> = {
  ...{
    READ: READ_CATALOGUE,
    HEAD: GET_CATALOGUE_HEAD,
    COMMIT: COMMIT_CATALOGUE,
    REACH: AWAIT_CATALOGUE,
    PROBE: PROBE_CATALOGUE,
    OVERVIEW: GET_CATALOGUE_OVERVIEW,
    LIST: LIST_CATALOGUE,
    ADOPT: ADOPT_GROUP,
    RESOLVE: RESOLVE_DISPUTES,
    SET_KEEPER,
    VERSIONS: LIST_VERSIONS,
  },
  ...{
    GET_COPIES: GET_COPY_PROGRESS,
    GET_OBSTACLES,
    GET_READERS: GET_CONSUMER_GROUPS,
    GET_REMAINS: GET_REMAINING_DATA,
  },
}

const READERS: readonly (readonly [string, Reader])[] = [
  ...KINDS.map((kind): [string, Reader] => [
    kind.name,
    (text) => valueIn(kind, { kind: kind.name, key: 'k', text }),
  ]),
  ...Object.entries(CALLS).flatMap(([name, call]): [string, Reader][] => [
    [name, (text) => call.decode({ body: Buffer.from(text) } as Request)],
    [`result of ${name}`, (text) => call.decodeResult(Buffer.from(text))],
  ]),
  ['group report', (text) => GROUP_REPORT.decodeResult(Buffer.from(text))],
  ['operations', (text) => ({ operations: decodeOperations(Buffer.from(text)) })],
  ['planned operation', (text) => decodePlannedOperation(Buffer.from(text))],
]

const TEXTS = ['', 'a', '__proto__', 'a:b c', '"\\\n\0', '鸥😀', '\ud800', '12']
const INTEGERS = [0, 1, -1, 2 ** 31 - 1]
const ODD = [null, true, 1.5, 2 ** 31, 2 ** 53, 'a', '7', [], [null], [[]], {}, { a: {} }]

/** Writes an input while a reader asks for its fields, so that new fields are tested too. */
class Inputs {
  readonly #random: SeededRandom

  constructor(seed: string) {
    this.#random = new SeededRandom(seed)
  }

  valid(read: Reader): string {
    const { prototype } = JsonFields
    const originals = Object.getOwnPropertyDescriptors(prototype)
    let root: object | undefined
    for (const [method, make] of Object.entries(this.#makers())) {
      function value(this: JsonFields, name: string, ...more: string[][]): unknown {
        root ??= this.whole
        if (this.whole[name] === undefined) Object.assign(this.whole, { [name]: make(more[0] ?? []) })
        return originals[method]?.value.call(this, name, ...more)
      }
      Object.defineProperty(prototype, method, { value })
    }
    Object.defineProperty(prototype, 'has', { value: () => randomBelow(this.#random, 4) > 0 })
    try {
      read('{}')
    } finally {
      Object.defineProperties(prototype, originals)
    }
    return JSON.stringify(root ?? {})
  }

  /** Replaces or removes one value at any depth. */
  damaged(text: string): string {
    let left = randomBelow(this.#random, text.split(/[:[]/).length)
    return JSON.stringify(
      JSON.parse(text, (_, value) => (left-- === 0 ? this.#any([undefined, ...ODD]) : value)) ?? null,
    )
  }

  #makers(): Record<string, (words: string[]) => unknown> {
    const some = <Item>(make: () => Item): Item[] =>
      Array.from({ length: randomBelow(this.#random, 3) }, make)
    return {
      optionalText: () => this.#any(TEXTS),
      optionalInteger: () => this.#any(INTEGERS),
      flag: () => this.#any([true, false]),
      word: (words) => this.#any(words),
      texts: () => some(() => this.#any(TEXTS)),
      object: () => ({}),
      objects: () => some(() => ({})),
      // digits are a valid text and a valid number
      table: () => Object.fromEntries(some(() => [this.#any(TEXTS), '12'])),
    }
  }

  #any<Item>(items: readonly Item[]): Item {
    return items[randomBelow(this.#random, items.length)] as Item
  }
}

/** Equal values must have equal texts, because a change that writes the same text writes nothing. */
function checkStable(read: Reader, text: string): void {
  const written = JSON.stringify(read(text))
  assert.equal(JSON.stringify(read(written)), written, text)
}

describe('the readers of the catalogue', () => {
  for (const [name, read] of READERS)
    it(`read what they return, and refuse other input as badBody: ${name}`, () => {
      const inputs = new Inputs(name)
      for (let round = 0; round < 40; round++) {
        const text = inputs.valid(read)
        checkStable(read, text)
        read(JSON.stringify({ ...JSON.parse(text), ofLaterRelease: [{}] }))
        for (const bad of [inputs.damaged(text), inputs.damaged(text), text.slice(0, -1 - round)]) {
          try {
            read(bad)
          } catch (error) {
            assert.ok(error instanceof MqError && error.kind === 'badBody', `${bad}: ${error}`)
            continue
          }
          checkStable(read, bad)
        }
      }
    })
})
