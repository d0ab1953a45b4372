import assert from 'node:assert/strict'

/** A record that a consumer has read. */
export interface Read {
  readonly offset: number
  readonly value: string
}

/** The committed records of each partition of a topic. */
export type Content = readonly (readonly Read[])[]

/** What its producer knows of a transaction. `open` and `aborted` ones must never be seen. */
export interface Transaction {
  readonly name: string
  readonly values: string[]
  /** The step of the ledger at its start. */
  readonly begun: number
  outcome: 'open' | 'aborted' | 'unknown' | 'committed'
}

/** When an InitProducerId was first sent, and when it succeeded, as steps of the ledger. */
export interface Init {
  readonly asked: number
  readonly answered: number
}

/** What Kafka clients have sent and seen. A value is `<name of its transaction or producer>/<number>`. */
export class KafkaLedger {
  /** Values that the RocketMQ consumer has got. */
  readonly delivered = new Set<string>()
  /** Values of `in` that the present process of the consumer with leader epochs has read. */
  readonly followed = new Set<string>()
  readonly #transactions = new Map<string, Transaction>()
  /** `partition@offset` of the first value of each acknowledged batch. After a crash, others can come between its records. */
  readonly #acknowledged = new Map<string, string>()
  /** The same for those that a read_committed consumer has seen. */
  readonly #seen = new Map<string, string>()
  /** Acknowledged values of idempotent producers. */
  readonly #plain: string[] = []
  /** The user of each producer id. */
  readonly #owners = new Map<number, string>()
  /** By transactional id: the latest `asked` of an Init that has succeeded. */
  readonly #lastAsked = new Map<string, number>()
  #step = 0

  next(): number {
    return ++this.#step
  }

  gotId(producerId: number, owner: string): void {
    assert.equal(
      this.#owners.get(producerId) ?? owner,
      owner,
      `I17: producer id ${producerId} was given twice`,
    )
    this.#owners.set(producerId, owner)
  }

  initialized(id: string, asked: number): Init {
    this.#lastAsked.set(id, Math.max(asked, this.#lastAsked.get(id) ?? 0))
    return { asked, answered: this.next() }
  }

  /** Whether another producer has begun after this one. */
  isZombie(id: string, { answered }: Init): boolean {
    return (this.#lastAsked.get(id) ?? 0) > answered
  }

  begin(): Transaction {
    const begun = this.next()
    const transaction: Transaction = { name: `t${begun}`, values: [], begun, outcome: 'open' }
    this.#transactions.set(transaction.name, transaction)
    return transaction
  }

  acknowledged(values: readonly string[], partition: number, baseOffset: number): void {
    const [first = ''] = values
    this.#acknowledged.set(first, `${partition}@${baseOffset}`)
    if (!this.#transactions.has(nameOf(first))) this.#plain.push(...values)
  }

  /** A consumer has got a value of a transaction. */
  checkVisible(value: string): void {
    const outcome = this.#transactions.get(nameOf(value))?.outcome
    assert(
      outcome === 'unknown' || outcome === 'committed',
      `I19: a consumer got "${value}", which is ${outcome}`,
    )
  }

  saw(partition: number, { offset, value }: Read): void {
    this.checkVisible(value)
    this.#seen.set(value, `${partition}@${offset}`)
  }

  /** @param hasLost whether acknowledged records may be lost */
  checkIdempotent(input: Content, hasLost: boolean): void {
    const places = placesOf(input, 'I18')
    for (const value of hasLost ? [] : this.#plain) {
      const place = places.get(value)
      assert(place, `I18: the acknowledged ${value} is lost`)
      assert.equal(place, this.#acknowledged.get(value) ?? place, `I18: the place of ${value}`)
    }
  }

  /**
   * @param lostAt the acknowledged commit of a transaction that has begun before this step may be lost
   * @param hasLostSeen whether others may be, after consumers have seen them
   */
  checkTransactions(out: Content, lostAt: number, hasLostSeen: boolean): void {
    const places = placesOf(out, 'I19')
    for (const [value, place] of places) {
      this.checkVisible(value)
      assert.equal(place, this.#acknowledged.get(value) ?? place, `I19: the place of ${value}`)
    }
    for (const { begun, name, outcome, values } of this.#transactions.values()) {
      const count = values.filter((value) => places.has(value)).length
      assert(
        count === 0 || count === values.length,
        `I19: ${count} of ${values.length} records of ${name} are committed`,
      )
      assert(
        count > 0 || begun < lostAt || outcome !== 'committed',
        `I19: the acknowledged commit of ${name} is lost`,
      )
    }
    if (hasLostSeen) return
    for (const [value, place] of this.#seen) assert.equal(places.get(value), place, `I19: ${value} was seen`)
  }

  checkDelivered(out: Content): void {
    assert.deepEqual(
      [...this.delivered].sort(),
      out
        .flat()
        .map(({ value }) => value)
        .sort(),
      'I22: what the RocketMQ consumer got',
    )
  }
}

/** I21: each input has exactly one result. */
export function checkCopied(input: Content, copy: Content): void {
  const valuesOf = (content: Content): string[] => content.flatMap((reads) => reads.map(({ value }) => value))
  const left = new Set(valuesOf(input))
  for (const value of valuesOf(copy))
    assert(left.delete(value), `I21: ${value} was copied twice, or is no input`)
  assert.deepEqual([...left], [], 'I21: inputs were not copied')
}

function nameOf(value: string): string {
  return value.split('/')[0] ?? ''
}

/** Checks that each value is there once, and in the order of its producer. */
function placesOf(content: Content, invariant: string): Map<string, string> {
  const places = new Map<string, string>()
  for (const [partition, reads] of content.entries()) {
    const lasts = new Map<string, number>()
    for (const { offset, value } of reads) {
      const number = Number(value.split('/')[1])
      assert(!places.has(value), `${invariant}: ${value} is stored twice`)
      assert(number > (lasts.get(nameOf(value)) ?? -1), `${invariant}: ${value} is out of order`)
      lasts.set(nameOf(value), number)
      places.set(value, `${partition}@${offset}`)
    }
  }
  return places
}
