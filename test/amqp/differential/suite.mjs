// Sends the same random operations to the tested broker and to RabbitMQ, and compares what a client sees after each.
import assert from 'node:assert/strict'
import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { eventually } from '#ternmq/test/harness/eventually.ts'
import { installRabbitmq } from '#ternmq/test/harness/rabbitmq.ts'
import { within } from '#ternmq/test/harness/within.ts'
import { sideBySide } from '../../client-kit/side-by-side.mjs'
import { withBroker } from '../runner/brokers.mjs'
import { operationsOf } from './operations.mjs'
import { Session } from './session.mjs'

const OPERATIONS = 250
const SEEDS_AT_A_TIME = 6
const STEP_MS_MAX = 30_000
const AGREE_MS_MAX = 10_000
const STEADY_ROUNDS = 3

export const differentialSuite = { name: 'differential', needs: [installRabbitmq], names: () => [], run }

function run({ dir, kind, seeds, report }) {
  return withBroker({ kind: 'rabbitmq', dir }, (reference) => {
    const compareWith = (tested) =>
      sideBySide(seeds, SEEDS_AT_A_TIME, (seed) =>
        report.check(`differential seed ${seed}`, () => compare(seed, [tested, reference], dir)),
      )
    return kind === 'rabbitmq' ? compareWith(reference) : withBroker({ kind, dir }, compareWith)
  })
}

async function compare(seed, brokers, dir) {
  const log = (line) => appendFileSync(join(dir, `seed-${seed}.log`), `${line}\n`)
  const sessions = brokers.map(() => new Session())
  try {
    for (const [at, session] of sessions.entries()) await session.open(brokers[at], `seed-${seed}-${at}`)
    for (const [at, operation] of operationsOf(seed, OPERATIONS).entries()) {
      const what = `step ${at} ${JSON.stringify(operation)}`
      log(what)
      await within(STEP_MS_MAX, Promise.all(sessions.map((session) => session.apply(operation))), () => what)
      log(`    ${JSON.stringify(await agreement(sessions, what))}`)
    }
  } finally {
    for (const session of sessions) session.close()
  }
}

/** AMQP has no barrier for deliveries and dead letters. So this waits until both sides are equal, and stay unchanged. */
function agreement(sessions, what) {
  let [previous, rounds] = [undefined, 0]
  const attempt = async () => {
    const seen = await Promise.all(sessions.map((session) => session.observe()))
    rounds = isDeepStrictEqual(seen, previous) ? rounds + 1 : 1
    previous = seen
    const [tested, reference] = seen
    const differing = Object.keys({ ...tested, ...reference }).filter(
      (key) => !isDeepStrictEqual(tested[key], reference[key]),
    )
    const lines = differing.map(
      (key) =>
        `\n${key}\n  tested:   ${JSON.stringify(tested[key])}\n  RabbitMQ: ${JSON.stringify(reference[key])}`,
    )
    assert.ok(differing.length === 0, lines.join(''))
    return rounds >= STEADY_ROUNDS && reference
  }
  return eventually(attempt, { what: `equal results of ${what}`, withinMs: AGREE_MS_MAX })
}
