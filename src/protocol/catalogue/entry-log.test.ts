import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { randomBelow } from '../../base/host/simulated/random-range.ts'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'
import { READ_CATALOGUE } from './calls.ts'
import { type CataloguePage, type Entry, entryOf } from './entry.ts'
import { EntryLog, isPrunable } from './entry-log.ts'

/** A keeper's log, and a plain map of what it must have. */
class Source {
  readonly log = new EntryLog()
  readonly #model = new Map<string, Entry>()
  readonly #random: SeededRandom

  constructor(random: SeededRandom) {
    this.#random = random
  }

  /** @param pruned tombstones up to this revision are dropped */
  write(count: number, pruned: number): void {
    const after = this.log.position.revision
    const entries = Array.from({ length: count }, (_, index) => this.#entry(after + 1 + index))
    const head = after + count
    this.log.applyPage({
      after,
      entries,
      position: { clusterId: 'c', epoch: 'e', revision: head, head, pruned },
    })
    for (const entry of entries) this.#model.set(`${entry.kind}:${entry.key}`, entry)
  }

  revisions(kinds = ['a', 'b']): number[] {
    const { pruned } = this.log.position
    const kept = [...this.#model.values()].filter(
      (each) => kinds.includes(each.kind) && !(isPrunable(each) && each.revision <= pruned),
    )
    return revisionsOf(kept).sort((one, other) => one - other)
  }

  #entry(revision: number): Entry {
    const draw = (count: number): number => randomBelow(this.#random, count)
    const text = draw(4) === 0 ? undefined : 'x'.repeat(draw(800) === 0 ? 270_000 : 1)
    const isKept = (text === undefined && draw(3) === 0) || undefined
    return entryOf({ kind: draw(4) === 0 ? 'b' : 'a', key: String(draw(1500)), text, isKept }, revision)
  }
}

function revisionsOf(entries: readonly Entry[]): number[] {
  return entries.map(({ revision }) => revision)
}

function checkLimits({ after, entries, position }: CataloguePage): void {
  assert.ok(entries.length <= 500 && entries.slice(0, -1).every(({ text = '' }) => text.length < 256 * 1024))
  assert.ok(entries.every(({ revision }) => after < revision && revision <= position.revision))
  assert.ok(entries.length > 0 || position.revision === position.head, 'a page makes no progress')
}

function follow(seed: number, kinds: string[] | undefined): void {
  const random = new SeededRandom(`pages ${seed}`)
  const [source, copy] = [new Source(random), new EntryLog()]
  const pages: CataloguePage[] = []
  source.write(1500, 0)
  for (let step = 0; step < 20 || !copy.isConsistent; step++) {
    const pruned = randomBelow(random, 3) === 0 ? copy.position.revision : source.log.position.pruned
    if (step < 20 && randomBelow(random, 2) === 0) source.write(1 + randomBelow(random, 700), pruned)
    const old = pages[randomBelow(random, pages.length)]
    if (old && old.after > 0) copy.applyPage(old)
    const { revision } = copy.position
    copy.applyPage(source.log.pageAfter(revision + 1, kinds))
    assert.equal(copy.position.revision, revision, `seed ${seed}: the copy took a page after a gap`)
    const page = source.log.pageAfter(revision, kinds)
    checkLimits(page)
    pages.push(source.log.pageAfter(randomBelow(random, revision), kinds))
    copy.applyPage(step === 0 ? READ_CATALOGUE.decodeResult(READ_CATALOGUE.encodeResult(page)) : page)
    if (copy.isConsistent)
      assert.deepEqual(revisionsOf(copy.entries()), source.revisions(kinds), `seed ${seed}`)
  }
  assert.deepEqual(
    copy.entries(),
    source.log.entries().filter(({ kind }) => kinds?.includes(kind) ?? true),
  )
}

describe('EntryLog', () => {
  it('equals its source whenever it is whole, despite writes, pruning, and repeated or early pages', () => {
    for (let seed = 0; seed < 8; seed++) follow(seed, undefined)
  })

  it('does so for some kinds', () => {
    for (let seed = 8; seed < 12; seed++) follow(seed, ['a'])
  })
})
