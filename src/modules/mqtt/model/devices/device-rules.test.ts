import assert from 'node:assert/strict'
import { it } from 'node:test'
import { SeededRandom } from '../../../../base/host/simulated/seeded-random.ts'
import { decidingRule, patternsFor } from './device-rules.ts'

/** Compares level by level, so no name can span levels or act as a wildcard. */
function isCovered(filter: readonly string[], topic: readonly string[], user: string): boolean {
  if (topic[0]?.startsWith('$') && !filter[0]?.startsWith('$')) return false
  if (filter.join().includes('%u') && /^$|[+#/]/.test(user)) return false
  const levels = filter.filter((level) => level !== '#').map((level) => level.replace('%u', () => user))
  if (filter.includes('#') ? topic.length < levels.length : topic.length !== levels.length) return false
  return levels.every((level, index) => level === '+' || level === topic[index])
}

it('a device pattern matches as a comparison of levels does, whatever the names are', () => {
  const random = new SeededRandom(1)
  const any = (texts: string[]): string => texts[random.u32() % texts.length] ?? ''
  const some = (...texts: string[]): string[] =>
    Array.from({ length: 1 + (random.u32() % 3) }, () => any(texts))
  for (let round = 0; round < 20_000; round++) {
    const levels = [...some('a', '', '+', '$s', '%u', 'a%u'), ...any(['', '#'])]
    const [topic, name] = [some('a', 'aa', '', '$s'), any(['a', '', '+', '#', 'a/a', '$s'])]
    const isUser = round % 2 === 0
    const names = { user: isUser ? name : 'x', clientId: isUser ? 'x' : name }
    const filter = levels.join('/').replaceAll('%u', isUser ? '%u' : '%c')
    const rule = decidingRule(
      patternsFor([{ access: 'read', filter }], names),
      'read',
      topic.join('/'),
      names,
    )
    assert.equal(rule !== undefined, isCovered(levels, topic, name), `${filter} ${topic} ${name}`)
  }
})

it('a denial covers both spellings of a topic, and a rule that allows covers only its own', () => {
  const names = { user: 'ann', clientId: 'c' }
  const topics = ['shop.users/ann/a.b', 'shop%users/ann/a.b', 'shopannsers/ann/a.b', 'shop.users/ann/a%b']
  const covered = (access: 'read' | 'deny', filter: string): number[] =>
    topics.flatMap((topic, index) => (decidingRule([{ access, filter }], 'read', topic, names) ? index : []))
  assert.deepEqual(covered('deny', 'shop.users/%u/a.b'), [0, 1])
  assert.deepEqual(covered('deny', 'shop%users/%u/a.b'), [0, 1, 2])
  assert.deepEqual(covered('read', 'shop.users/%u/a.b'), [0])
  assert.deepEqual(covered('read', 'shop%users/%u/a.b'), [2])
})
