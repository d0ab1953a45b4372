// A separate bundle (scripts/bundle-commands.mjs), with the client libraries of the shop. Load it only with `import()`.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { messageOf } from '../../base/errors.ts'
import { relaunchArguments } from '../own-command.ts'
import { Shop, type ShopAddresses } from './shop.ts'

const BROKER_WORDS = ['start', '--temporary', '--protocols', 'kafka,amqp,mqtt', '--log-level', 'error']

interface Demo {
  readonly minutes: number
  readonly signal: AbortSignal
  readonly write: (text: string) => void
}

type Addresses = ShopAddresses & Readonly<Record<'namesrv' | 'dashboard', string>>

/** Runs a temporary broker and the shop's clients, and then ends this process. */
export async function runDemo({ minutes, signal, write }: Demo): Promise<void> {
  // On Node.js 24, the client libraries cause warnings that the user can do nothing about.
  process.removeAllListeners('warning')
  // The broker has its own process group, so that Ctrl+C does not stop it under the clients. It ends with its parent.
  const broker = spawn(process.execPath, [...relaunchArguments(), ...BROKER_WORDS], {
    stdio: ['ignore', 'pipe', 'pipe'],
    detached: true,
    windowsHide: true,
  })
  const ended = Promise.all([text(broker.stderr), once(broker, 'close')])
  const run = async (): Promise<void> => {
    const [line] = await once(createInterface(broker.stdout), 'line')
    const addresses: Addresses = JSON.parse(line)
    const shop = new Shop(addresses)
    await Promise.race([shop.open(), shop.failure])
    write(welcomeText(addresses, minutes))
    await Promise.race([sleep(minutes * 60_000), shop.failure])
  }
  const failure = await Promise.race([
    run().catch(messageOf),
    ended.then(([errors]) => `its broker has ended. ${errors.trim()}`),
    once(signal, 'abort').then(() => undefined),
  ])
  broker.kill()
  await ended
  if (failure) process.stderr.write(`ternmq: the demo has stopped: ${failure}\n`)
  else write('The demo has ended, and its data is deleted.\n')
  // The clients would keep trying to reconnect.
  process.exit(failure ? 1 : 0)
}

function welcomeText({ amqp, dashboard, kafka, mqtt, namesrv }: Addresses, minutes: number): string {
  return `A small shop is running on a temporary broker.

  Dashboard   ${dashboard}

  Kafka       ${kafka}   The checkout writes the topic orders. The group analytics is too slow.
  AMQP        ${amqp}   A worker ships the same orders. Those without a city become dead letters.
  MQTT        ${mqtt}   Fridges report to the topic fridges. One of them is offline.

In another terminal, try:

  ternmq -n ${namesrv} status
  ternmq -n ${namesrv} tail fridges

The demo ends in ${minutes} ${minutes === 1 ? 'minute' : 'minutes'}, or with Ctrl+C.
`
}
