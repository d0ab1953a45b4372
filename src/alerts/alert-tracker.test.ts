import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import { runToEnd } from '../base/steps.ts'
import { AlertTable } from '../broker/tables/alerts/alert-table.ts'
import type { AlertKind } from '../protocol/body/alerts.ts'
import { fastJsonBytes } from '../protocol/json/fastjson-writer.ts'
import { AlertTracker } from './alert-tracker.ts'
import { IgnoredAlerts } from './ignored-alerts.ts'
import type { AlertReading } from './reading.ts'

const START_MS = 1_800_000_000_000
const STATES: Readonly<Record<string, AlertReading['state']>> = {
  '!': { severity: 'warning', value: 7, finding: 'It is "bad".\n', command: 'ternmq doctor' },
  '?': 'undecided',
  '.': 'fine',
}

/** A book that is checked every 30 s, with problems that must last for 2 minutes. */
class Checks {
  readonly book: AlertTracker
  ignored = ''
  readonly #clock = new VirtualClock(START_MS)
  #change = ' '

  constructor(table = new AlertTable('shared')) {
    this.book = new AlertTracker(table, this.#clock, ({ end }) => {
      this.#change = end?.[0] ?? 'F'
    })
  }

  /**
   * @param states one character for each check: see `STATES`. `-`: the subject does not exist
   * @returns one letter for each check: F if the alert fires, or the first letter of its end
   */
  run(states: string, kind: AlertKind = 'backlog'): string {
    return Array.from(states, (letter) => {
      const rules = { afterMs: 120_000, ignored: new IgnoredAlerts(this.ignored) }
      const state = STATES[letter]
      this.#change = ' '
      if (state) this.book.applyReading({ kind, subject: 'billing', state }, rules)
      Array.from(this.book.finish(rules))
      this.#clock.pass(30_000)
      return this.#change
    }).join('')
  }
}

describe('AlertBook', () => {
  const cases = [
    ['raises an alert once, and ends it once', '!!!!!!!!......', '    F     s   '],
    ['ignores short problems, such as restarts of a consumer', '!!!!.!!!!.!!..', '              '],
    ['raises one alert for a value that wobbles around its limit', '!?!?!?!???!?!?', '    F         '],
    ['raises none for a value that stays just below its limit', '!?????????????', '              '],
    ['keeps an alert through short recoveries', '!!!!!..!..?...', '    F        s'],
    ['raises the next occurrence after the whole time', '!!!!!...!!!!!', '    F  s    F'],
    ['ends the alert of a deleted subject at once', '!!!!!--', '    Fg '],
    ['forgets the problem of a deleted subject', '!!!-!!!!!', '        F'],
  ] as const
  for (const [name, states, changes] of cases) it(name, () => assert.equal(new Checks().run(states), changes))

  it('waits less for problems that stop producers', () => {
    assert.equal(new Checks().run('!.!!!', 'noMaster'), '   F ')
  })

  it('keeps the finding of an open alert about a disk current, without another notice', () => {
    const checks = new Checks()
    checks.run('!!!!!', 'disk')
    const state = { severity: 'warning', finding: 'Another topic holds it.', command: '' } as const
    checks.book.applyReading(
      { kind: 'disk', subject: 'billing', state },
      { afterMs: 0, ignored: new IgnoredAlerts('') },
    )
    assert.deepEqual(
      checks.book.table.open.map(({ finding }) => finding),
      [state.finding],
    )
  })

  it('notes when the problem was first seen, and when it ended', () => {
    const checks = new Checks()
    checks.run('.!!!!!...')
    const times = [...checks.book.table.all.values()].map(({ endedMs, sinceMs }) => [sinceMs, endedMs])
    assert.deepEqual(times, [[START_MS + 30_000, START_MS + 240_000]])
  })

  it('ends an alert that is ignored later, and raises none then', () => {
    for (const states of ['!!!!!!', '------']) {
      const checks = new Checks()
      checks.run('!!!!!')
      checks.ignored = 'backlog:bill*'
      assert.equal(checks.run(states), 'i     ')
    }
  })

  it('continues from the file of its table, and from the lines of its changes', () => {
    const [first, fromLines, fromFile] = [new Checks(), new AlertTable('shared'), new AlertTable('shared')]
    first.book.table.onChange = (line) => fromLines.replay(line)
    first.run('!!!!!...!!!!!')
    first.book.table.delete(1)
    runToEnd(fromFile.prepare(fastJsonBytes(first.book.table.content())))()
    for (const table of [fromLines, fromFile]) {
      assert.deepEqual(
        JSON.parse(JSON.stringify([...table.all])),
        JSON.parse(JSON.stringify([...first.book.table.all])),
      )
      assert.equal(new Checks(table).run('!!!!!!...!!!!!'), '        s    F')
      assert.deepEqual([...table.all.keys()], [2, 3])
    }
  })
})

describe('alertIgnore', () => {
  it('names kinds, subjects, and starts of subjects', () => {
    const ignored = new IgnoredAlerts('disk, noMembers:nightly;*:test-*,brokerDown:10.0.0.2:10911')
    const has = (text: string): boolean => ignored.has(...(text.split(' ') as [string, string]))
    const [yes, no] = [
      ['disk n0', 'noMembers nightly', 'backlog test-1', 'brokerDown 10.0.0.2:10911'],
      ['backlog nightly', 'noMembers nightly2', 'backlog my-test-1', 'brokerDown 10.0.0.2:10921'],
    ]
    assert.deepEqual([...yes, ...no].filter(has), yes)
  })

  it('names groups of Kafka clients with or without their alias', () => {
    const ignored = new IgnoredAlerts('backlog:shop.billing,*:test.*')
    assert.ok(ignored.has('backlog', 'shop%billing') && ignored.has('noMembers', 'test%1'))
    assert.ok(!ignored.has('backlog', 'shop%billing2'))
  })

  it('refuses what would have no effect', () => {
    for (const text of ['billing', 'Disk', 'disk:', 'backlog:*-test', ':billing'])
      assert.throws(() => new IgnoredAlerts(text), /alertIgnore must be .* The kinds are noMaster/, text)
  })
})
