import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import { eventually } from '../../../harness/eventually.ts'
import type { Lab } from '../../lab.ts'
import { DefaultLoad, STEADY } from '../default-load.ts'
import { Loops } from '../loops.ts'
import { HUB } from '../network.ts'
import type { Plan } from '../scenario.ts'
import { createEverywhere, REST_MS, startAmqp, startKafka, startOfficial } from './clients.ts'
import { GROUP_NAMES, Machines } from './machines.ts'

/** Each hand-over refuses the waiting receives as busy (docs/operations/raft.md). */
const ENDED_POLL = /@error receive: .*the broker is shutting down/

/** Clients use three groups while a fourth one, the keeper, is dead. */
export async function keeperDown(lab: Lab, plan: Plan): Promise<void> {
  const { downMs, network, seed } = plan
  const machines = await Machines.start(lab, plan)
  await createEverywhere(machines, STEADY)
  const loops = new Loops(lab.cleanup)
  const amqp = await startAmqp(machines, loops, seed)
  const [keeper, kafka, java, grpc] = await Promise.all([
    // otherwise it would also coordinate some of Kafka's groups and transactions
    machines.join({ takesTopics: false }),
    startKafka(lab, machines),
    startOfficial(lab, machines, { language: 'java', topic: STEADY.topic, mode: 'default' }),
    startOfficial(lab, machines, { language: 'grpc', topic: STEADY.topic, mode: 'default' }),
  ])
  await machines.insist(`cluster add-group keeper --replicas 1 --machines ${keeper.name} --wait`)
  await machines.insist('cluster move-catalogue keeper')
  await kafka.progress()
  const takeErrors = (): string[] => [...kafka.errors.splice(0), ...grpc.errors.splice(0)]
  takeErrors()

  await keeper.kill()
  const load = new DefaultLoad(lab, [java, grpc], 2 * REST_MS)
  const progress = () => Promise.all([load.untilAcked(10), kafka.progress(), amqp.untilAcked(1)])
  const handOverEach = async (): Promise<void> => {
    for (const group of GROUP_NAMES) {
      const rest = pause(downMs / 2 / GROUP_NAMES.length)
      await handOver(machines, group, plan)
      await Promise.all([progress(), rest])
    }
  }
  await lab.check('no fetch or commit fails while each leader hands over twice', async () => {
    const beganMs = performance.now()
    await handOverEach()
    // so far its ports have refused connections
    network.cut([keeper.machine], [HUB, ...machines.all.slice(0, -1).map(({ machine }) => machine)])
    await handOverEach()
    const errors = takeErrors()
    const others = errors.filter((text) => !ENDED_POLL.test(text))
    assert.deepEqual(others, [])
    return `${Math.round((performance.now() - beganMs) / 1000)} s without the keeper; ${errors.length} waiting receives were ended`
  })
  await lab.check('killed leaders are replaced, and return', async () => {
    for (const group of GROUP_NAMES) {
      await killLeader(machines, group, plan)
      await progress()
    }
    return `${GROUP_NAMES.length} kills, ${takeErrors().length} failed fetches or commits`
  })
  await lab.check('no send of Java or gRPC fails', () => load.finish())
  await lab.check('no send of Kafka fails', () => kafka.audit())
  await lab.check(`AMQP: ${amqp.promise}`, () => amqp.audit(loops))
  await lab.check('changes fail until the keeper returns', async () => {
    const change = `topic create later --broker ${GROUP_NAMES[1]}`
    await assert.rejects(machines.run(change), /Nothing was changed/)
    network.repair()
    await keeper.start()
    await machines.insist(change)
    return change
  })
}

async function handOver(machines: Machines, group: string, { print }: Plan): Promise<void> {
  await machines.untilWhole()
  const { leader } = await eventually(async () => (await machines.reportOf(group)) ?? false)
  const next = `n${(Number(leader.slice(1)) + 1) % 3}`
  print(`  ${new Date().toISOString()} ${group}: ${leader} hands over to ${next}`)
  await machines.run(`broker promote ${machines.find(`m${next.slice(1)}`).addressOf(Number(group.at(-1)))}`)
  await eventually(async () => (await machines.reportOf(group))?.leader === next)
}

async function killLeader(machines: Machines, group: string, { print }: Plan): Promise<void> {
  const leader = await eventually(async () => (await machines.leaderOf(group)) ?? false)
  print(`  ${new Date().toISOString()} ${group}: kill -9 of the leader ${leader}`)
  process.kill((await machines.find(leader).pidAt(leader)) ?? assert.fail(`${leader} is down`), 'SIGKILL')
  await machines.untilWhole()
  await eventually(async () => (await machines.statusAt(leader))?.isCleared === true)
}
