import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { randomBelow } from '../../../base/host/simulated/random-range.ts'
import { SeededRandom } from '../../../base/host/simulated/seeded-random.ts'
import { TestHosts } from '../test-kit/test-hosts.ts'
import { OPERATOR } from './types/clients.ts'
import type { Binding, ExchangeDefinition } from './types/definitions.ts'
import { textOf } from './types/table.ts'
import { VhostState } from './vhost-state.ts'

const EXCHANGES = ['x0', 'x1', 'x2', 'x3']
const QUEUES = ['q0', 'q1', 'q2', 'q3', 'transient']

const wordsOf = (key: string): string[] => (key === '' ? [] : key.split('.'))
const textsOf = (items: Iterable<object>): string[] => Array.from(items, (item) => textOf({ ...item })).sort()

function isMatch(pattern: readonly string[], words: readonly string[]): boolean {
  const [first, ...rest] = pattern
  if (first === '#') return isMatch(rest, words) || (words.length > 0 && isMatch(pattern, words.slice(1)))
  if (first === undefined || words.length === 0) return pattern.length === words.length
  return (first === '*' || first === words[0]) && isMatch(rest, words.slice(1))
}

/** Exchanges and bindings as plain lists. */
class Model {
  readonly exchanges = new Map<string, Omit<ExchangeDefinition, 'name' | 'isInternal'>>()
  bindings: Binding[] = []

  unbind(isGone: (binding: Binding) => boolean): void {
    const gone = this.bindings.filter(isGone)
    this.bindings = this.bindings.filter((each) => !isGone(each))
    for (const { source } of gone)
      if (this.exchanges.get(source)?.isAutoDelete && !this.bindings.some((each) => each.source === source))
        this.delete(source)
  }

  delete(name: string): void {
    this.exchanges.delete(name)
    this.unbind(({ destination, source }) => source === name || destination === name)
  }

  restart(): void {
    this.delete('transient')
    for (const [name, { isDurable }] of this.exchanges) if (!isDurable) this.delete(name)
  }

  route(first: string, keys: readonly string[]): string[] {
    const reached = new Set([first])
    for (const name of reached) {
      const { type, arguments: table } = this.exchanges.get(name) ?? {}
      const fits = (bound: string, key: string): boolean =>
        type === 'topic' ? isMatch(wordsOf(bound), wordsOf(key)) : type === 'fanout' || bound === key
      const found = this.bindings.filter(
        (each) => each.source === name && keys.some((key) => fits(each.key, key)),
      )
      for (const { destination } of found) reached.add(destination)
      if (found.length === 0) reached.add(`${table?.['alternate-exchange']}`)
    }
    return QUEUES.filter((name) => reached.has(name))
  }
}

/** Returns a function that makes one random change in both, and compares them. */
function stepper(test: TestHosts, model: Model, random: SeededRandom): () => void {
  const pick = <Item>(items: readonly Item[]): Item => items[randomBelow(random, items.length)] as Item
  const key = (): string =>
    Array.from({ length: randomBelow(random, 5) }, () => pick(['a', 'a', 'ab', '', '*', '#'])).join('.')
  const exchange = (name = pick(EXCHANGES)): string => {
    const definition = model.exchanges.get(name) ?? {
      type: pick(['direct', 'fanout', 'topic', 'topic', 'topic']),
      isDurable: pick([true, true, false]),
      isAutoDelete: pick([true, false]),
      arguments: { 'alternate-exchange': pick([...EXCHANGES, 'none']) },
    }
    assert.equal(test.exchange(name, definition.type, definition), !model.exchanges.has(name))
    model.exchanges.set(name, definition)
    return name
  }
  const queue = (name = pick(QUEUES)): string =>
    test.queue(name, {}, { isDurable: name !== 'transient' }).name
  const bind = (): void => {
    const binding = test.bind(exchange(), pick([queue, queue, exchange])(), key(), { n: pick([1, 2]) })
    if (!textsOf(model.bindings).includes(textOf({ ...binding }))) model.bindings.push(binding)
  }
  const unbind = (): void => {
    if (model.bindings.length === 0) return
    const binding = pick(model.bindings)
    assert.ok(test.host.bindings.remove(binding, OPERATOR))
    model.unbind((each) => each === binding)
  }
  const remove = (name = pick([...QUEUES, ...EXCHANGES])): void => {
    test.host.queues.delete(name, OPERATOR)
    test.host.exchanges.delete(name)
    model.delete(name)
  }
  return () => {
    pick([bind, bind, bind, bind, bind, unbind, remove])()
    assert.deepEqual(textsOf(test.host.bindings.all()), textsOf(model.bindings))
    const [name, keys] = [exchange(), pick([[key()], [key(), key()]])]
    assert.deepEqual(test.reached(name, keys), model.route(name, keys))
  }
}

describe('exchanges and bindings', () => {
  for (const seed of [1, 2, 3])
    it(`equal a model, also after restarts (seed ${seed})`, async (t) => {
      const [test, model] = [new TestHosts(t), new Model()]
      const step = stepper(test, model, new SeededRandom(seed))
      for (let count = 1; count <= 300; count++) {
        step()
        if (count % 10 === 0) await test.pass(1)
        if (count % 120 > 0) continue
        await test.restart()
        model.restart()
      }
    })

  it('are complete after a restatement with changes between its items [sweep]', (t) => {
    const test = new TestHosts(t)
    const step = stepper(test, new Model(), new SeededRandom(4))
    const { state } = test.host
    const record = state.record.bind(state)
    for (let round = 0; round < 15; round++) {
      const copy = new VhostState('copy', state.parts)
      state.record = (change) => {
        record(change)
        copy.apply(change)
      }
      for (const change of state.checkpointChanges()) {
        copy.apply(change)
        step()
      }
      assert.deepEqual(textsOf(copy.checkpointChanges()), textsOf(state.checkpointChanges()))
    }
  })
})
