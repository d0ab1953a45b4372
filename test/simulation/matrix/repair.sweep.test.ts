import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { replaceFileSync } from '#ternmq/base/atomic-file.ts'
import { SILENT_LOG } from '#ternmq/base/silent-log.ts'
import type { Client } from '#ternmq/client/index.ts'
import { MasterReplication } from '#ternmq/cluster/master-slave/master-replication.ts'
import { syncProblem } from '#ternmq/monitoring/sync-problem.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { LogTruncation } from '#ternmq/store/copy/log-truncation.ts'
import type { MessageStore } from '#ternmq/store/message-store.ts'
import { NOTHING_DISPATCHED } from '#ternmq/store/recovery/checkpoint-writer.ts'
import { POSITIONS_FILE } from '#ternmq/store/recovery/recovery-positions.ts'
import { RESERVE_FILE } from '#ternmq/store/retention/reserve-file.ts'
import type { ServerMachine } from '../cluster/server-machine.ts'
import { contentOf, inflict, pathsIn } from '../machine/file-faults.ts'
import { ADMIN, Replicas, type Shape } from './replicas.ts'

const SETTINGS = { strictReplication: 'false', dedupWindowMs: '0' }
const NUMBERS = Array.from({ length: 160 }, (_, number) => number)
const textOf = (number: number): string => `<${number}>`

/** Replicas with four log files. The matrix damages one replica while all run; these tests do more. */
class Stage extends Replicas {
  #client: Client | undefined
  #groupCount = 0

  /** @returns the replicas after a checkpoint */
  static async filled(shape: Shape): Promise<Stage> {
    const stage = new Stage(shape, { seed: 'repair', log: SILENT_LOG })
    for (const machine of stage.machines) machine.configure(SETTINGS)
    await stage.startNamesrv()
    await stage.startAll()
    stage.#client = await stage.finish('the login', stage.connect(ADMIN))
    await stage.finish('the topic', stage.#client.admin.createTopic({ topic: 'orders', queueCount: 1 }))
    await stage.send(NUMBERS)
    await stage.untilCheckpoint()
    return stage
  }

  async untilCheckpoint(): Promise<void> {
    await this.until(() =>
      this.machines.every(({ system }) => system?.broker?.store.checkpointedEnd === this.leader.store.log.end)
        ? undefined
        : 'no checkpoint',
    )
  }

  async startAll(machines = this.machines): Promise<void> {
    for (const machine of machines) machine.start()
    await this.until(() => this.problem)
  }

  killAll(): void {
    for (const machine of this.machines) machine.retire()
  }

  async send(numbers: readonly number[]): Promise<void> {
    const messages = numbers.map((number) => ({
      topic: 'orders',
      body: textOf(number).padEnd(800),
      tag: `tag-${number}`,
    }))
    const producer = (this.#client ?? assert.fail()).producer()
    while (messages.length > 0) await this.finish('a send', producer.sendBatch(messages.splice(0, 20)))
  }

  /** Fills more than a log file with another topic. */
  async pad(): Promise<void> {
    const client = this.#client ?? assert.fail()
    await this.finish('the topic', client.admin.createTopic({ topic: 'other', queueCount: 1 }))
    for (let count = 0; count < 20; count++)
      await this.finish('a send', client.producer().send({ topic: 'other', body: '.'.repeat(4000) }))
  }

  async deleteTopic(topic: string): Promise<void> {
    const { admin } = this.#client ?? assert.fail()
    const request = { code: RequestCode.DELETE_TOPIC_IN_BROKER, extFields: { topic } }
    await this.finish('the deletion', admin.ask(`${this.leading?.address}:10911`, request))
  }

  /** @returns the growing list of what a new consumer gets */
  consume(filter = '*'): number[] {
    const got: number[] = []
    const consumer = (this.#client ?? assert.fail()).consumer({
      topic: 'orders',
      group: `g${this.#groupCount++}`,
      from: 'earliest',
      filter,
    })
    void consumer.run(({ body }) => void got.push(Number.parseInt(body.toString().slice(1), 10)))
    return got
  }

  async expect(numbers: readonly number[], got = this.consume()): Promise<void> {
    await this.until(() => (got.includes(numbers.at(-1) ?? 0) ? undefined : `only ${got.length} messages`))
    assert.deepEqual(
      [...new Set(got)].sort((one, other) => one - other),
      numbers,
    )
  }
}

/** Flips a bit of a text in the log, or zeroes the 88 bytes before it: the header of its record. */
function harm({ disk }: ServerMachine, text: string, fault: 'flipped' | 'zeroed' = 'flipped'): void {
  const path =
    pathsIn(disk, 'commitlog/').find((each) => contentOf(disk, each)?.includes(text)) ?? assert.fail()
  const content = contentOf(disk, path) ?? assert.fail()
  const at = content.indexOf(text) - (fault === 'zeroed' ? 88 : 0)
  if (fault === 'zeroed') content.fill(0, at, at + 88)
  else content.writeUInt8(content.readUInt8(at) ^ 1, at)
  inflict(disk, { path, fault, at, content })
}

function deleteLogFile({ disk }: ServerMachine, index: number): void {
  const path = pathsIn(disk, 'commitlog/')[index] ?? assert.fail()
  inflict(disk, { path, fault: 'deleted', at: 0, content: undefined })
}

async function started(stage: Stage, machine: ServerMachine): Promise<MessageStore> {
  machine.start()
  await stage.until(() => (machine.system?.broker?.store.isOpen ? undefined : 'not started'))
  return machine.system?.broker?.store ?? assert.fail()
}

function logOf({ disk }: ServerMachine): Buffer {
  return Buffer.concat(pathsIn(disk, 'commitlog/').flatMap((path) => contentOf(disk, path) ?? []))
}

for (const shape of ['group', 'pair'] as const)
  describe(`the repair of a ${shape}`, () => {
    it('restores a record without a checksum that was cut in its properties', async () => {
      const stage = await Stage.filled(shape)
      const [intact, cut] = stage.machines as [ServerMachine, ServerMachine]
      cut.retire()
      for (const path of pathsIn(cut.disk, 'ternmq/checksums/'))
        inflict(cut.disk, { path, fault: 'deleted', at: 0, content: undefined })
      const path = pathsIn(cut.disk, 'commitlog/')[0] ?? assert.fail()
      const content = contentOf(cut.disk, path) ?? assert.fail()
      const at = content.readInt32BE(0) - 3
      inflict(cut.disk, { path, fault: 'truncated', at, content: content.subarray(0, at) })
      await stage.startAll([cut])
      await stage.until(() => (logOf(cut).equals(logOf(intact)) ? stage.problem : 'the logs differ'))
    })

    it('joins copies that have different damaged records in one block', async () => {
      const stage = await Stage.filled(shape)
      const logs = stage.machines.map(logOf)
      stage.killAll()
      for (const [index, machine] of stage.machines.entries())
        harm(machine, index === 0 ? 'tag-0' : textOf(index))
      // a takeover reads the whole log then
      for (const machine of stage.machines) machine.configure({ dedupWindowMs: '3600000' })
      await stage.startAll()
      await stage.expect(NUMBERS)
      for (const { system } of stage.machines)
        await stage.finish('scrubbing', Promise.resolve(system?.broker?.store.scrubber.runPass()))
      await stage.until(() =>
        stage.machines.every((machine, index) => logs[index]?.equals(logOf(machine)))
          ? stage.problem
          : 'a log is not repaired',
      )
    })

    it('waits for a replica that is down, skips what none has, and lets a new one join', async () => {
      const stage = await Stage.filled(shape)
      const [last, ...others] = stage.machines.toReversed() as [ServerMachine, ...ServerMachine[]]
      stage.killAll()
      for (const machine of stage.machines) {
        harm(machine, textOf(70), 'zeroed')
        harm(machine, 'tag-80')
        harm(machine, textOf(90))
      }
      for (const machine of others) {
        harm(machine, textOf(20))
        machine.start()
      }
      await stage.clock.advance(shape === 'pair' ? 16_000 : 3000)
      const got = stage.consume()
      await stage.clock.advance(6000)
      assert.deepEqual(new Set(got), new Set(NUMBERS.slice(0, 20)))
      for (const { system } of others)
        assert.match(system?.broker?.store.damage.problem ?? '', /waits for a copy from (n2|a slave)/)
      for (const { system } of others) assert(syncProblem(system?.broker?.replication?.status()))

      const left = NUMBERS.filter((number) => ![70, 80, 90].includes(number))
      await stage.startAll([last])
      await stage.expect(left, got)
      last.loseDisk()
      await stage.until(() => stage.problem)
      await stage.handTo(last)
      await stage.expect(left)
      assert(stage.leader.store.repairWriter.lostBytes > 0)
    })

    for (const [what, keptCount] of [
      ['its last log file', 3],
      ['all log files', 0],
    ] as const)
      for (const ending of ['kill', 'stop'])
        it(`fetches ${what} without positions after a ${ending}`, async () => {
          const stage = await Stage.filled(shape)
          const leader = stage.leading ?? assert.fail()
          const { rootDir } = stage.leader.store.settings
          await stage.send([160])
          if (ending === 'stop') await stage.finish('the stop', Promise.resolve(leader.system?.close()))
          stage.killAll()
          POSITIONS_FILE.deleteIn(leader.disk, rootDir)
          while (pathsIn(leader.disk, 'commitlog/').length > keptCount) deleteLogFile(leader, keptCount)
          assert((await started(stage, leader)).damage.isRepairRequired)
          leader.retire()
          await stage.startAll()
          await stage.handTo(leader)
          await stage.send([161])
          await stage.expect([...NUMBERS, 160, 161])
        })

    for (const [role, index] of [
      ['leading', 3],
      ['copying', 1],
    ] as const)
      it(`fetches a file of a ${role} replica when its full disk has space again`, async () => {
        const stage = await Stage.filled(shape)
        const full =
          stage.machines.find((each) => (each === stage.leading) === (role === 'leading')) ?? assert.fail()
        const { rootDir } = stage.leader.store.settings
        stage.killAll()
        replaceFileSync(full.disk, '/ballast', Buffer.alloc(16 * 1024 * 1024, 1))
        deleteLogFile(full, index)
        // these log files are so small that they would fit into the reserve for tables
        RESERVE_FILE.deleteIn(full.disk, rootDir)
        const { freeBytes, totalBytes } = full.disk.space(rootDir)
        for (const machine of stage.machines) if (machine !== full) machine.start()
        for (let count = 0; count < 3; count++) {
          full.retire()
          full.disk.capacityBytes = totalBytes - freeBytes
          const { damage } = await started(stage, full)
          await stage.clock.advance(3000)
          assert.match(damage.problem ?? '', /the disk of .* full/)
        }
        full.disk.capacityBytes = totalBytes
        await stage.handTo(full)
        await stage.send([160])
        await stage.expect([...NUMBERS, 160])
      })

    it('continues after a write has lacked space', async ({ mock }) => {
      const stage = await Stage.filled(shape)
      const damaged = stage.leading ?? assert.fail()
      stage.killAll()
      deleteLogFile(damaged, 1)
      const { damage, log } = await started(stage, damaged)
      const write = mock.method(
        log,
        'overwrite',
        (bytes: Buffer, offset: number) => {
          log.files.writeSync(bytes.subarray(0, 5000), offset)
          assert.fail('ENOSPC')
        },
        { times: 2 },
      )
      await stage.startAll(stage.machines.filter((each) => each !== damaged))
      assert.deepEqual([write.mock.callCount(), damage.isNone], [2, true])
      await stage.handTo(damaged)
      await stage.expect(NUMBERS)
    })

    it('fetches a deleted end that no checkpoint knows, and all other files', async () => {
      const stage = await Stage.filled(shape)
      const leader = stage.leading ?? assert.fail()
      await stage.send([160, 161])
      stage.killAll()
      for (const path of pathsIn(leader.disk, 'commitlog/'))
        inflict(leader.disk, { path, fault: 'deleted', at: 0, content: undefined })
      await stage.startAll()
      await stage.handTo(leader)
      await stage.send([162])
      await stage.expect([...NUMBERS, 160, 161, 162])
      assert(stage.leader.host.fileRepairs?.logBytes, 'the count of the repair outlasts its store')
    })
  })

describe('a flipped bit that is older than its checksum', () => {
  function loseChecksums({ disk }: ServerMachine): void {
    for (const path of pathsIn(disk, 'ternmq/checksums/').slice(-1))
      inflict(disk, { path, fault: 'deleted', at: 0, content: undefined })
  }

  function untilRefused(stage: Stage, slave: ServerMachine, reason: RegExp): Promise<void> {
    return stage.until(() => {
      const problem = slave.system?.broker?.replication?.status().self.problem ?? ''
      return reason.test(problem) && stage.leader.confirmations.connectedCount === 1
        ? undefined
        : `not refused: ${problem}`
    })
  }

  /** @returns a stopped pair */
  async function damagedAt(index: number, number = 160): Promise<[Stage, ServerMachine, ServerMachine]> {
    const stage = await Stage.filled('pair')
    const damaged = stage.machines[index] ?? assert.fail()
    await stage.send([160, 161])
    stage.killAll()
    loseChecksums(damaged)
    harm(damaged, `tag-${number}`)
    return [stage, ...(stage.machines as [ServerMachine, ServerMachine])]
  }

  for (const [index, role] of ['master', 'slave'].entries())
    for (const number of [160, 161])
      it(`stops the slave, and changes no log, in message ${number} of 161 at the ${role}`, async () => {
        const [stage, master, slave] = await damagedAt(index, number)
        const logs = stage.machines.map(logOf)
        await started(stage, master)
        slave.start()
        await untilRefused(stage, slave, /either may be damaged/)
        assert(stage.machines.every((each, at) => logs[at]?.equals(logOf(each))))
      })

  it('leaves the last intact copy alone if the new master has copied the damage', async () => {
    const [stage, master, slave] = await damagedAt(0)
    const intact = logOf(slave).subarray(0, logOf(slave).indexOf('tag-161'))
    loseChecksums(slave)
    const { log } = await started(stage, master)
    const newcomer = stage.newSlave()
    const copy = await started(stage, newcomer)
    await stage.until(() => (copy.checkpointedEnd >= log.end ? undefined : 'not copied'))
    newcomer.retire()
    master.retire()
    master.replaceDisk(newcomer.disk)
    await started(stage, master)
    slave.start()
    await untilRefused(stage, slave, /either may be damaged/)
    assert(logOf(slave).subarray(0, intact.length).equals(intact))
  })
})

describe('a queue that has lost entries whose records wait for a replica', () => {
  /** The number of a damaged message, and the range of the queue's eight files that is lost. */
  const cases = {
    'its end': [159, 2, 8],
    'its middle': [80, 1, 8],
    'all of it': [0, 0, 8],
    'its first files': [0, 0, 5],
  } as const
  for (const [part, [number, from, end]] of Object.entries(cases))
    for (const fault of ['deleted', 'zeroed'] as const)
      it(`keeps the offsets of ${part}, with a ${fault} part of the log`, async () => {
        const stage = await Stage.filled('pair')
        const [master, slave] = stage.machines as [ServerMachine, ServerMachine]
        await stage.pad()
        await stage.untilCheckpoint()
        stage.killAll()
        const { disk } = master
        const hasRecord = (path: string) => contentOf(disk, path)?.includes(textOf(number))
        if (fault === 'zeroed') harm(master, textOf(number), fault)
        else deleteLogFile(master, pathsIn(disk, 'commitlog/').findIndex(hasRecord))
        for (const path of pathsIn(disk, 'consumequeue/orders/').slice(from, end))
          if (end < 8) inflict(disk, { path, fault: 'deleted', at: 0, content: undefined })
          else inflict(disk, { path, fault: 'zeroed', at: 0, content: Buffer.alloc(400) })
        master.configure({ brokerRole: 'ASYNC_MASTER', inSyncReplicas: '1' })
        await started(stage, master)
        await stage.until(() => (stage.leading ? undefined : 'no master'))
        const queue = stage.leader.store.queues.existing('orders', 0)
        assert.deepEqual([queue?.localStart, queue?.maxOffset], [0, 160])
        await stage.send([160])
        const [all, tagged] = [stage.consume(), stage.consume(`tag-${number} || tag-160`)]
        await stage.clock.advance(3000)
        await stage.startAll([slave])
        await stage.expect([...NUMBERS, 160], all)
        await stage.expect([number, 160], tagged)
      })
})

describe('a queue that has lost its last entries', () => {
  it('keeps their offsets if a truncation removes its last message', async () => {
    const stage = await Stage.filled('pair')
    const slave = stage.machines[1] ?? assert.fail()
    await stage.pad()
    const { log, settings } = stage.leader.store
    const endsAt = log.end
    await stage.send([160])
    await stage.untilCheckpoint()
    stage.killAll()
    const { disk } = slave
    for (const path of pathsIn(disk, 'consumequeue/orders/').slice(7))
      inflict(disk, { path, fault: 'deleted', at: 0, content: undefined })
    new LogTruncation(disk, settings.rootDir).plan({ endsAt, isKept: false, completeAt: 0 })
    const store = await started(stage, slave)
    assert.deepEqual([store.log.end, store.queues.existing('orders', 0)?.maxOffset], [endsAt, 160])
    await stage.startAll(stage.machines.slice(0, 1))
    await stage.handTo(slave)
    await stage.expect([...NUMBERS, 160])
  })

  it('keeps their offsets if the start also cuts a torn end of the log', async () => {
    const stage = await Stage.filled('pair')
    await stage.pad()
    await stage.untilCheckpoint()
    const at = stage.leader.store.log.end % 65_536
    stage.killAll()
    const { disk } = stage.machines[0] as ServerMachine
    const path =
      pathsIn(disk, 'commitlog/').findLast((each) => contentOf(disk, each)?.includes('other')) ??
      assert.fail()
    inflict(disk, { path, fault: 'flipped', at, content: contentOf(disk, path)?.fill(1, at, at + 50) })
    const last = pathsIn(disk, 'consumequeue/orders/').at(-1) ?? assert.fail()
    inflict(disk, {
      path: last,
      fault: 'truncated',
      at: 100,
      content: contentOf(disk, last)?.subarray(0, 100),
    })
    const store = await started(stage, stage.machines[0] as ServerMachine)
    assert(store.recovery?.cut)
    assert.equal(store.queues.existing('orders', 0)?.maxOffset, 160)
    await stage.startAll(stage.machines.slice(1))
    await stage.send([160])
    await stage.expect([...NUMBERS, 160])
  })
})

describe('a stopped slave that has lost its positions and the end of its log', () => {
  for (const fault of ['flipped', 'zeroed'])
    it(`refuses a promotion, and takes the ${fault} end from its master`, async () => {
      const stage = await Stage.filled('pair')
      const [master, slave] = stage.machines as [ServerMachine, ServerMachine]
      await stage.finish('the stop', Promise.resolve(slave.system?.close()))
      stage.killAll()
      const { disk } = slave
      for (const path of pathsIn(disk, 'ternmq/').filter((each) => each.includes('positions')))
        inflict(disk, { path, fault: 'deleted', at: 0, content: undefined })
      if (fault === 'flipped') harm(slave, textOf(159))
      else {
        const path = pathsIn(disk, 'commitlog/')[3] ?? assert.fail()
        const content = contentOf(disk, path) ?? assert.fail()
        const at = content.indexOf(textOf(159)) - 88
        inflict(disk, { path, fault: 'zeroed', at, content: content.fill(0, at) })
      }
      await started(stage, slave)
      assert.match((await stage.promote(slave, false)) ?? '', /the end of its log may be missing/)
      await stage.startAll([master])
      await stage.handTo(slave)
      await stage.expect(NUMBERS)
    })
})

describe('a loss after the last checkpoint', () => {
  for (const [index, role] of ['master', 'slave'].entries())
    it(`is noticed by a killed ${role} that starts alone`, async () => {
      const stage = await Stage.filled('pair')
      const damaged = stage.machines[index] ?? assert.fail()
      const path = pathsIn(damaged.disk, 'commitlog/')[3] ?? assert.fail()
      const content = contentOf(damaged.disk, path)
      await stage.send([160])
      await stage.clock.advance(1500)
      assert.notEqual(damaged.system?.broker?.store.checkpointedEnd, stage.leader.store.log.end)
      stage.killAll()
      inflict(damaged.disk, { path, fault: 'old', at: 0, content })
      assert.match((await started(stage, damaged)).damage.problem ?? '', /the end of its log may be missing/)
      await stage.startAll(stage.machines.filter((each) => each !== damaged))
      await stage.handTo(damaged)
      await stage.expect([...NUMBERS, 160])
    })
})

it('a slave whose log was cut into an earlier file trusts its end, also as the master', async () => {
  const stage = await Stage.filled('pair')
  const slave = stage.machines[1] ?? assert.fail()
  const { log, settings } = stage.leader.store
  const endsAt = log.end
  await stage.pad()
  await stage.untilCheckpoint()
  stage.killAll()
  new LogTruncation(slave.disk, settings.rootDir).plan({ endsAt, isKept: false, completeAt: 0 })
  for (let count = 0; count < 2; count++) {
    slave.retire()
    assert.equal((await started(stage, slave)).damage.problem, undefined)
  }
  assert.equal(await stage.promote(slave, false), undefined)
  await stage.expect(NUMBERS)
})

it('a zeroed page that waits for space does not delay a later repair in place', async () => {
  const stage = await Stage.filled('pair')
  const [master, slave] = stage.machines as [ServerMachine, ServerMachine]
  const { rootDir } = stage.leader.store.settings
  master.retire()
  const { disk } = master
  const path = pathsIn(disk, 'commitlog/')[0] ?? assert.fail()
  inflict(disk, { path, fault: 'zeroed', at: 8192, content: contentOf(disk, path)?.fill(0, 8192, 12_288) })
  harm(master, textOf(100))
  replaceFileSync(disk, '/ballast', Buffer.alloc(16 * 1024 * 1024, 1))
  RESERVE_FILE.deleteIn(disk, rootDir)
  const { freeBytes, totalBytes } = disk.space(rootDir)
  disk.capacityBytes = totalBytes - freeBytes
  const { damage, scrubber } = await started(stage, master)
  await stage.finish('scrubbing', scrubber.runPass())
  await stage.until(() => (logOf(master).includes(textOf(100)) ? undefined : 'not repaired'))
  assert.match(damage.problem ?? '', /the disk of .* full/)
  disk.capacityBytes = totalBytes
  await stage.until(() => (logOf(master).equals(logOf(slave)) ? undefined : 'the logs differ'))
})

it('a master that fetches its lost end leaves out the messages of a topic that was deleted there', async () => {
  const stage = await Stage.filled('pair')
  const master = stage.machines[0] ?? assert.fail()
  await stage.pad()
  await stage.deleteTopic('other')
  await stage.send([160])
  stage.killAll()
  while (pathsIn(master.disk, 'commitlog/').length > 3) deleteLogFile(master, 3)
  await stage.startAll()
  await stage.expect([...NUMBERS, 160])
  assert.equal(stage.leading, master)
  assert.equal(stage.leader.store.queues.existing('other', 0)?.maxOffset, undefined)
})

it('a key index that is built again waits for the repair of the log', async () => {
  const stage = await Stage.filled('pair')
  const [master, slave] = stage.machines as [ServerMachine, ServerMachine]
  const index = stage.leader.store.index ?? assert.fail()
  slave.retire()
  harm(master, textOf(5), 'zeroed')
  index.goBackTo(0)
  await stage.clock.advance(5000)
  await stage.startAll([slave])
  await stage.until(() => index.failure)
  const query = { topic: 'orders', key: 'T#tag-5', beginMs: 0, endMs: 2 ** 50, countMax: 1 }
  assert.equal((await stage.finish('the query', index.query(query))).length, 1)
})

describe('a stopped master with old positions', () => {
  it('fetches a deleted file after them', async () => {
    const stage = await Stage.filled('pair')
    const master = stage.machines[0] ?? assert.fail()
    const { rootDir } = stage.leader.store.settings
    const old = POSITIONS_FILE.in(master.disk, rootDir).read() ?? assert.fail()
    const later = NUMBERS.map((number) => number + 160)
    await stage.send(later)
    await stage.finish('the stop', Promise.resolve(master.system?.close()))
    stage.killAll()
    POSITIONS_FILE.in(master.disk, rootDir).replaceSync(old)
    deleteLogFile(master, 5)
    await stage.startAll()
    await stage.expect([...NUMBERS, ...later])
  })
})

describe('waitForAbsentReplicas=false', () => {
  it('lets consumers skip, and still repairs when the replica returns', async () => {
    const stage = await Stage.filled('pair')
    const [master, slave] = stage.machines as [ServerMachine, ServerMachine]
    stage.killAll()
    harm(master, textOf(20))
    master.configure({ waitForAbsentReplicas: 'false' })
    master.start()
    await stage.clock.advance(17_000)
    await stage.expect(NUMBERS.filter((number) => number !== 20))
    await stage.startAll([slave])
    await stage.until(() => (stage.leader.store.damage.isNone ? undefined : 'not repaired'))
    await stage.expect(NUMBERS)
  })

  it('does not take the blank of a missing file for its content', async () => {
    const stage = await Stage.filled('pair')
    const [master, slave] = stage.machines as [ServerMachine, ServerMachine]
    stage.killAll()
    deleteLogFile(master, 1)
    master.configure({ waitForAbsentReplicas: 'false' })
    master.start()
    await stage.clock.advance(17_000)
    await stage.finish('scrubbing', stage.leader.store.scrubber.runPass())
    await stage.startAll([slave])
    await stage.until(() => (stage.leader.store.damage.isNone ? stage.problem : 'not repaired'))
    await stage.expect(NUMBERS)
  })
})

describe('a first log file', () => {
  it('is fetched although no checkpoint knows it', async () => {
    const stage = await Stage.filled('pair')
    const master = stage.machines[0] ?? assert.fail()
    const { rootDir } = stage.leader.store.settings
    stage.killAll()
    POSITIONS_FILE.in(master.disk, rootDir).replaceSync(NOTHING_DISPATCHED)
    deleteLogFile(master, 0)
    await stage.startAll()
    await stage.expect(NUMBERS)
  })

  it('stays deleted after a kill during retention', async () => {
    const stage = await Stage.filled('pair')
    const master = stage.machines[0] ?? assert.fail()
    stage.killAll()
    master.configure({ fileReservedTime: '1' })
    await stage.startAll()
    const { store } = stage.leader
    master.disk.slowDown(
      ({ kind, path }) => kind === 'unlink' && path.includes('consumequeue'),
      () => new Promise(() => undefined),
    )
    await stage.until(() => (store.checkpointedEnd === store.log.end ? undefined : 'no checkpoint'))
    stage.clock.pass(7_200_000)
    await stage.clock.advance(2000)
    void store.deleteExpired()
    await stage.until(() => (pathsIn(master.disk, 'commitlog/').length === 1 ? undefined : 'not deleted'))
    master.retire()
    const { damage, log } = await started(stage, master)
    assert.deepEqual([damage.ranges, log.minOffset], [[], 196_608])
  })

  for (const cause of ['an older program', 'a full disk'])
    it(`stays deleted after ${cause}`, async () => {
      const stage = await Stage.filled('pair')
      const slave = stage.machines[1] ?? assert.fail()
      const { rootDir } = stage.leader.store.settings
      stage.killAll()
      slave.configure({ cleanFileForciblyEnable: String(cause === 'a full disk') })
      const { disk } = slave
      replaceFileSync(disk, '/ballast', Buffer.alloc(16 * 1024 * 1024, 1))
      const { freeBytes, totalBytes } = disk.space(rootDir)
      const file = POSITIONS_FILE.in(disk, rootDir)
      const { logStart: _, ...older } = file.read() ?? assert.fail()
      if (cause === 'a full disk') disk.capacityBytes = totalBytes - freeBytes
      else file.replaceSync(older)
      deleteLogFile(slave, 0)
      const { damage, log } = await started(stage, slave)
      assert.deepEqual([damage.ranges, log.minOffset], [[], 65_536])
      assert.equal(pathsIn(slave.disk, 'ternmq/checksums/').length, 3)
    })
})

describe('a new slave that stops at damage of its master', () => {
  for (const end of ['returns', 'is given up'])
    it(`has not caught up, and the master waits until the absent slave ${end}`, async () => {
      const stage = await Stage.filled('pair')
      const [master, slave] = stage.machines as [ServerMachine, ServerMachine]
      const fresh = stage.newSlave()
      stage.killAll()
      harm(master, textOf(20))
      for (const machine of [master, fresh]) await started(stage, machine)
      await stage.clock.advance(5000)
      master.retire()
      const { damage } = await started(stage, master)
      await stage.clock.advance(25_000)
      assert.match(damage.problem ?? '', /a slave that is not connected/)
      assert(fresh.system?.broker?.replication?.isMasterUp)
      const isCaughtUp = (): boolean =>
        pathsIn(fresh.disk, 'ternmq/').some((path) => path.endsWith('caught-up.json'))
      assert(!isCaughtUp())
      const { replication } = stage.leader
      assert(replication instanceof MasterReplication)
      if (end === 'returns') slave.start()
      else replication.lowerReplicas(2)
      await stage.until(() => (isCaughtUp() ? undefined : 'not caught up'))
      await stage.expect(NUMBERS.filter((number) => end === 'returns' || number !== 20))
    })
})
