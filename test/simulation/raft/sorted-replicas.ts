import assert from 'node:assert/strict'
import type { Broker } from '#ternmq/broker/broker.ts'
import { ABSENT_MS_MAX } from '#ternmq/replication/segments/sort-limit.ts'
import { tracedRecordsIn } from '#ternmq/store/damage/record-traces.ts'
import { storedMessages } from '#ternmq/testing/stored-messages.ts'
import type { CliRun } from '../../harness/test-cli.ts'
import type { ServerMachine } from '../cluster/server-machine.ts'
import { contentOf } from '../machine/file-faults.ts'
import type { Shape } from '../matrix/replicas.ts'
import { NamedGroups } from './named-groups.ts'

const FILE_BYTES = 65_536

/** Replicas whose logs are mostly of a deleted topic, so that they sort the messages of `orders` early. */
export class SortedReplicas extends NamedGroups {
  readonly machines: ServerMachine[]
  /** The first master or leader. */
  readonly first: ServerMachine
  readonly second: ServerMachine

  constructor(shape: Shape) {
    super()
    const flags = { mappedFileSizeCommitLog: String(FILE_BYTES) }
    const members = shape === 'group' ? this.members([1, 2, 3], flags) : this.members([1, 2], flags)
    this.machines = members
    this.first = members[0]
    this.second = members[1]
    if (shape === 'group') return
    for (const [id, machine] of members.entries())
      machine.configure({
        ...{ enableDLegerCommitLog: 'false', dLegerPeers: '', dLegerSelfId: '' },
        ...{ brokerId: String(id), brokerRole: id === 0 ? 'ASYNC_MASTER' : 'SLAVE' },
      })
  }

  /** Fills about four files. */
  async fill(): Promise<void> {
    await this.asClient(async (client) => {
      const producer = client.producer()
      for (let count = 0; count < 80; count++) {
        await producer.send({ topic: 'junk', body: 'j'.repeat(3000) })
        if (count % 8 > 0) continue
        const body = `order ${this.sent.length}.`
        await producer.send({ topic: 'orders', body })
        this.sent.push(body)
      }
    })
    await this.command('topic delete junk --yes')
  }

  /** Runs a verb of `ternmq broker` on the machine whose role it changes. */
  async changeRole({ address, host }: ServerMachine, verb: string): Promise<CliRun> {
    const own = this.cli.host
    this.cli.host = host
    const result = await this.run(`broker ${verb} ${address}:10911`)
    this.cli.host = own
    return result
  }

  async command(words: string): Promise<void> {
    const { error, exitCode } = await this.run(words)
    assert.equal(exitCode, 0, error)
  }

  /** @returns the new start of the last machine's log */
  async sort(machines = this.machines): Promise<number> {
    let start = 0
    for (const machine of machines) {
      const { store } = brokerOn(machine)
      await this.clock.advance(1100)
      await this.clock.advanceUntilSettled(store.deleteExpired(), 60_000)
      start = store.log.minOffset
    }
    return start
  }

  /** Lets the time pass for which the log is kept for absent replicas. */
  async outwait(): Promise<void> {
    this.clock.pass(ABSENT_MS_MAX)
    await this.clock.advance(5000)
    await this.untilInSync(this.machines.filter(({ system }) => system))
  }

  /** Changes a byte of a message in a folder of a store. */
  damage({ disk }: ServerMachine, folder: string, body: string): void {
    const paths = disk.listSync(`/store/${folder}`).map((name) => `${folder}/${name}`)
    const path =
      paths.find((each) => contentOf(disk, each)?.includes(body)) ?? assert.fail(`no file has ${body}`)
    const file = disk.openSync(`/store/${path}`, 'write')
    file.writeSync([Buffer.from('X')], contentOf(disk, path)?.indexOf(body) ?? 0)
    file.closeSync()
  }

  /** Waits until these machines read the expected messages, and lack nothing. */
  async expectComplete(machines = this.machines, expected = this.sent): Promise<void> {
    await this.untilInSync(machines)
    await this.until(() => machines.every((machine) => bodiesOn(machine) !== undefined))
    for (const machine of machines) assert.deepEqual(bodiesOn(machine), expected, machine.address)
  }
}

export function brokerOn({ system }: ServerMachine): Broker {
  return system?.broker ?? assert.fail('the broker does not run')
}

/** The traces of delivered timers in segments. */
export function tracesOn(machine: ServerMachine): number {
  const { log, segments } = brokerOn(machine).store
  return [...tracedRecordsIn(segments, { from: 0, end: log.end })].length
}

/** Undefined while a message waits for its repair. */
export function bodiesOn({ system }: ServerMachine): string[] | undefined {
  try {
    return system?.broker && storedMessages(system.broker, 'orders').map(({ body }) => String(body))
  } catch (error) {
    assert.match(String(error), /waits for its repair/)
    return undefined
  }
}
