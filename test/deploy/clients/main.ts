// An application with a client of each protocol. It runs in the network of a container or a machine, and its argument
// is a `Plan` as JSON. If the plan has a user, each protocol must also refuse a client without one.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { within } from '../../harness/within.ts'
import { eventually } from '../programs.ts'
import type { Exchange, Plan } from './exchange.ts'
import { amqp, amqp10, management, mqtt, openwire, stomp } from './queue-clients.ts'
import { grpc, kafka, remoting } from './topic-clients.ts'

const ATTEMPT_MS_MAX = 20_000

/** Each client with its error for a missing user. */
const clients: Readonly<Record<string, readonly [Exchange, RegExp]>> = {
  remoting: [remoting, /access.?key|signature|signed/i],
  grpc: [grpc, /not signed/],
  kafka: [kafka, /Closed connection|SASL/],
  amqp: [amqp, /ACCESS.REFUSED/],
  amqp10: [amqp10, /authenticat|mechanism|unauthorized/i],
  management: [management, /401/],
  mqtt: [mqtt, /not authorized|bad user/i],
  openwire: [openwire, /SecurityException/],
  stomp: [stomp, /login|password|refused/i],
}

const plan: Plan = JSON.parse(process.argv[2] ?? '')

/** A leader change ends connections, and a client may then wait for ever. `eventually` would not repeat a `HangError`. */
function attempt(exchange: Exchange, given: Plan): Promise<void> {
  return within(ATTEMPT_MS_MAX, exchange(given, randomUUID()), () => 'the message').catch((cause) => {
    throw new Error(String(cause), { cause })
  })
}

async function check(exchange: Exchange, refusal: RegExp): Promise<void> {
  await eventually(() => attempt(exchange, plan))
  if (!plan.user) return
  // an attempt may fail for another reason first, but none may succeed
  const outcome = await eventually(() =>
    attempt(exchange, { ...plan, user: undefined }).then(
      () => 'served',
      (error) => {
        assert.match(String(error), refusal)
        return 'refused'
      },
    ),
  )
  assert.equal(outcome, 'refused', 'a client without a user')
}

const failures = await Promise.all(
  Object.entries(clients).map(([name, [exchange, refusal]]) =>
    check(exchange, refusal).then(
      () => '',
      (error) => `${name}: ${String(error).slice(0, 400)}\n`,
    ),
  ),
)
// clients of failed attempts may still be connected
process.stderr.write(failures.join(''), () => process.exit(failures.some(Boolean) ? 1 : 0))
