import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '../../../../base/host/simulated/seeded-random.ts'
import { NameTree } from './name-tree.ts'

type Item = { readonly name: string }

function matchesByLevels(filter: string, name: string): boolean {
  const [wanted, levels] = [filter.split('/'), name.split('/')]
  if (name.startsWith('$') && /^[+#]/.test(filter)) return false
  if (wanted.at(-1) !== '#' && wanted.length !== levels.length) return false
  return wanted.every(
    (each, at) => each === '#' || each === levels[at] || (each === '+' && at < levels.length),
  )
}

function namesOf(items: Iterable<Item | undefined>): string[] {
  return [...items].flatMap((item) => (item ? [item.name] : [])).sort()
}

class CheckedTree extends NameTree<Item> {
  readonly names = new Set<string>()

  toggle(name: string): void {
    if (this.names.delete(name)) assert.equal(this.delete(name)?.name, name)
    else {
      this.names.add(name)
      assert.deepEqual(
        [this.delete(name), this.put({ name }), this.put({ name })],
        [undefined, undefined, { name }],
      )
    }
    assert.equal(this.count, this.names.size)
  }

  where(isWanted: (name: string) => boolean): string[] {
    return [...this.names].filter(isWanted).sort()
  }
}

describe('NameTree', () => {
  it('agrees with a comparison level by level', () => {
    for (let seed = 1; seed <= 30; seed++) {
      const [random, names, filters] = [new SeededRandom(seed), new CheckedTree(), new CheckedTree()]
      const pathOf = (...levels: string[]): string =>
        Array.from({ length: 1 + (random.u32() % 4) }, () => levels[random.u32() % levels.length]).join(
          '/',
        ) || 'a'
      for (let step = 0; step < 100; step++) {
        const [name, filter] = [
          pathOf('a', 'ab', '', '$s'),
          pathOf('a', 'ab', '', '$s', '+', '#').replace(/#.*/, '#'),
        ]
        const found: Item[] = []
        names.toggle(name)
        filters.toggle(filter)
        filters.filtersOf(name, false, found)
        assert.deepEqual(
          namesOf(found),
          filters.where((each) => matchesByLevels(each, name)),
          name,
        )
        assert.deepEqual(
          namesOf(names.matching(filter)),
          names.where((each) => matchesByLevels(filter, each)),
          filter,
        )
        const below = [...names.branches(name)].reduce((sum, { count }) => sum + count, 0)
        assert.equal(below, names.where((each) => each.startsWith(`${name}/`)).length, name)
      }
    }
  })

  it('yields only present items, and all lasting ones, while it changes', () => {
    const tree = new NameTree<Item>()
    for (let index = 0; index < 16_000; index++) tree.put({ name: `${index}/lasting` })
    let count = 0
    for (const item of tree.matching()) {
      assert.equal(item && tree.get(item.name), item)
      if (!item?.name.endsWith('lasting') || ++count > 1000) continue
      for (const name of [`${count}/lasting`, `${count}/fork`, `new${count}`]) tree.put({ name })
      tree.delete(`${count - 1}/fork`)
    }
    assert.deepEqual([count, tree.count], [16_000, 17_001])
  })
})
