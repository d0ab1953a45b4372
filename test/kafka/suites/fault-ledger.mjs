// What the load of the suite `faults` has reported, and its audit. An idempotent producer sends 0, 1, 2 ... to each
// partition of `numbers`. A transactional program copies them to `copies`, and aborts each fifth transaction on purpose.
// Two members of a group read the copies, and commit.
//
//     acked P OFFSET VALUE     a send is confirmed            failed TEXT     it has failed
//     copied                   a transaction is committed     aborted TEXT    it had to be aborted
//     seen P OFFSET VALUE      a member has read a copy       fenced TEXT     its producer had to be replaced
//     committed P OFFSET       a commit is confirmed          error TEXT      a fetch or a commit has failed
//
// After a line of input, the producer stops and prints `sent COUNT`. After another one, the load prints each record as
// `TOPIC P OFFSET VALUE`, and ends.
import assert from 'node:assert/strict'

const PARTITIONS = [0, 1, 2]
const RECORD_LINES = ['acked', 'seen', 'numbers', 'copies']

export class FaultLedger {
  /** Lines by their first word. */
  counts = { acked: 0, copied: 0, committed: 0, aborted: 0 }
  /** Records in each partition of `numbers`. Undefined while the producer runs. */
  sentCount
  #records = Object.fromEntries(RECORD_LINES.map((word) => [word, PARTITIONS.map(() => [])]))
  #committed = PARTITIONS.map(() => 0)
  #problems = []
  #setbacks = []

  take(line) {
    const [word, first, second, value] = line.split(' ')
    const [partition, offset] = [Number(first), Number(second)]
    if (word in this.counts) this.counts[word]++
    if (RECORD_LINES.includes(word)) this.#records[word][partition].push({ offset, value })
    if (word === 'sent') this.sentCount = Number(first)
    if (word === 'committed') this.#committed[partition] = Math.max(this.#committed[partition], offset)
    if (word === 'failed') this.#problems.push(line)
    if (word === 'fenced') this.#setbacks.push(line)
    if (word === 'seen' && offset < this.#committed[partition])
      this.#setbacks.push(`${line}, after a commit of ${this.#committed[partition]}`)
  }

  /** Whether the group has read the last number of each partition. */
  get isRead() {
    const last = String(this.sentCount - 1)
    return this.#records.seen.every((records) => records.findLast(({ value }) => value === last))
  }

  /**
   * @param keepsTables false if confirmed offsets and states of transactions may be lost. Copies can repeat then
   * @throws AssertionError
   */
  audit({ keepsTables }) {
    assert.deepEqual([...this.#problems, ...(keepsTables ? this.#setbacks : [])].slice(0, 3), [])
    for (const partition of PARTITIONS) {
      const [acked, seen, numbers, copies] = RECORD_LINES.map((word) => this.#records[word][partition])
      for (const [what, records] of Object.entries({ acked, numbers })) {
        this.#checkOrder(`${what} ${partition}`, records)
        const moved = records.find(({ offset, value }) => String(offset) !== value)
        assert.equal(moved, undefined, `${what} ${partition}: ${moved?.value} has offset ${moved?.offset}`)
      }
      this.#checkOrder(`copies ${partition}`, keepsTables ? copies : firstOfEach(copies))
      const stored = new Map(copies.map(({ offset, value }) => [offset, value]))
      const stray = seen.find(({ offset, value }) => stored.get(offset) !== value)
      assert.equal(stray, undefined, `seen ${partition}: ${stray?.value} is not stored at ${stray?.offset}`)
      this.#checkOrder(`seen ${partition}`, firstOfEach(seen))
    }
  }

  /** Each number must be there once, after the one before it. */
  #checkOrder(what, records) {
    const at = records.findIndex(({ value }, index) => value !== String(index))
    assert.equal(
      at,
      -1,
      `${what}: expected ${at}, got ${records[at]?.value} at offset ${records[at]?.offset}`,
    )
    assert.equal(records.length, this.sentCount, `${what}: ${records.length} of ${this.sentCount} records`)
  }
}

function firstOfEach(records) {
  const values = new Set()
  return records.filter(({ value }) => values.size < values.add(value).size)
}
