// A member of a joined group loses its store, and copies the log again without a limit on the rate.
import assert from 'node:assert/strict'
import { rm } from 'node:fs/promises'
import { type Bench, withServers } from '../parts/bench.ts'
import { buildGenerator, generate } from '../raw/generator.ts'
import { ask } from '../turns/bench-client.ts'
import { Groups, inSync, KEEPER, putSharedTopics, secondsOf } from './groups.ts'

const MESSAGES = 640_000
const TOPIC = 'backlog'

export function measureMemberCopy({ note, runs, scaled, storeParent }: Bench): Promise<void> {
  buildGenerator()
  return withServers(async (t) => {
    const groups = await Groups.start(t, storeParent)
    const group = await groups.startGroup(KEEPER)
    const leader = await group.leader()
    const port = leader.ports.broker
    const admin = await groups.connect(port)
    await ask(admin, putSharedTopics([TOPIC]))
    await generate({
      port,
      kind: 'batch32',
      topic: TOPIC,
      body: 1024,
      window: 8,
      count: scaled(MESSAGES) / 32,
    })
    const logBytes = await admin.logEnd()
    note('ternmq', 'copy of a member: log, MiB', logBytes / 2 ** 20)
    await group.settled()
    const member = group.broker(leader === group.broker(0) ? 1 : 0)
    for (let run = 0; run < runs; run++) {
      await member.kill()
      await rm(member.dir, { recursive: true })
      member.spawn()
      const seconds = await secondsOf(() => inSync(member))
      const copiedBytes = await (await groups.connect(member.ports.broker)).logEnd()
      assert.ok(copiedBytes >= logBytes, `the member has ${copiedBytes} of ${logBytes} bytes`)
      note('ternmq', 'copy of a member: MiB/s', logBytes / 2 ** 20 / seconds)
    }
  })
}
