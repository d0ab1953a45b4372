import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { shuffled } from '../../crash/replication/faults.ts'
import { until } from '../../harness/eventually.ts'
import type { Lab } from '../lab.ts'
import { assertLinearizable } from './checker.ts'
import { faults, type Scene } from './faults.ts'
import { Group } from './group.ts'
import { Loops } from './loops.ts'
import { createTopic, startNameServer, untilRegistered } from './nameserver.ts'
import { HUB } from './network.ts'
import { OfficialClient } from './official-client.ts'
import { OffsetWatch } from './offset-watch.ts'
import { missingKinds } from './operations.ts'
import { PATIENCE_MS } from './patience.ts'
import { CHANGED, createProbesGroup, LOCKED, Probes } from './probes.ts'
import { Requests } from './requests.ts'
import type { Plan } from './scenario.ts'
import { SequenceAudit } from './sequence-audit.ts'
import { LOAD, SequenceLoad } from './sequence-load.ts'

/** Each leader acknowledges at least so many messages before the next fault, which follows within this time. */
const MESSAGES_MIN = 20
const CALM_MS_MAX = 300

/** One group under the load of both official clients, while one fault follows the other. */
export async function underFaults(lab: Lab, plan: Plan): Promise<void> {
  const { network } = plan
  const namesrv = await startNameServer(lab, HUB)
  const group = await Group.start(lab, {
    brokerName: 'broker-a',
    machines: [await network.add(), await network.add(), await network.add()],
    namesrvAddr: namesrv,
    hasDisks: true,
    settings: { raftLingerMs: '0' },
  })
  for (const topic of [LOAD, CHANGED, LOCKED]) await createTopic([namesrv], [group], topic)
  const clients = await Promise.all(
    (['java', 'go'] as const).map((language) =>
      OfficialClient.start(lab, { language, namesrv, topic: LOAD.topic, mode: 'quick' }),
    ),
  )
  const loops = new Loops(lab.cleanup)
  const requests = new Requests(lab.cleanup)
  await createProbesGroup(group, requests)
  const load = new SequenceLoad(loops, clients, [group.brokerName])
  const probes = new Probes(loops, group, requests, new SeededRandom(`${plan.seed} probes`))
  const offsets = new OffsetWatch(loops, group, requests, clients)
  for (const { language } of clients) await load.untilAcked(MESSAGES_MIN, language)

  const scene = { group, load, network, random: new SeededRandom(plan.seed) }
  const audit = new SequenceAudit(load)
  await lab.check('the group continues after each fault', () => causeFaults(scene, audit, plan))
  network.repair()
  // a short run on a slow machine may not have seen all that the checks need
  await until(() => offsets.hasMoved && missingKinds(probes.operations).length === 0, {
    what: 'results of each kind',
    withinMs: PATIENCE_MS,
  })
  await loops.stop()
  await untilRegistered(namesrv, [group])

  await lab.check('no message is lost', () => audit.checkStored(namesrv))
  await lab.check('queues keep the order', async () => audit.checkOrder())
  await lab.check('no committed offset goes backwards', async () => offsets.check())
  await lab.check('the history is linearizable', () =>
    assertLinearizable(lab, [...audit.appends, ...probes.operations]),
  )
  for (const client of clients) {
    await lab.check(`the ${client.language} consumer gets what is stored`, async () => {
      await client.untilReceived([...load.history.acked.values()].map(({ sequence }) => sequence))
      return audit.checkReceived(client)
    })
  }
  await lab.check('the commit logs are identical', async () => `${await group.untilIdentical()} bytes`)
}

async function causeFaults(
  scene: Scene & { readonly load: SequenceLoad },
  audit: SequenceAudit,
  { changeCount, print }: Plan,
): Promise<string> {
  const { group, load, random } = scene
  const first = faults.filter(({ isLong }) => changeCount !== undefined || !isLong)
  const round = faults.flatMap((fault) => Array.from({ length: fault.weight }, () => fault))
  const due = shuffled(first, random)
  let faultCount = 0
  for (let fault = due.shift(); fault; fault = due.shift()) {
    await pause(randomBelow(random, CALM_MS_MAX))
    await group.untilWhole()
    const { name } = group.leader
    print(
      `  ${new Date().toISOString()} fault ${++faultCount}, leader ${name} in term ${group.term}: ${fault.title}`,
    )
    await fault.run(scene)
    await group.untilWhole()
    await load.untilAcked(MESSAGES_MIN)
    if (faultCount < first.length) continue
    if (audit.countsByLeader.length > (changeCount ?? 0)) break
    if (due.length === 0) due.push(...shuffled(round, random))
  }
  const counts = audit.countsByLeader.sort((one, other) => one - other)
  assert.ok(counts.length > 1, 'only one leader has acknowledged messages')
  const byClient = (['java', 'go'] as const).map(
    (language) =>
      `${load.sends.filter((send) => send.ack && send.language === language).length} of ${language}`,
  )
  return (
    `${faultCount} faults, ${counts.length - 1} changes of the leader. ${counts.length} leaders in turn have acknowledged ` +
    `messages, ${byClient.join(' and ')}; each at least ${counts[0]}, median ${counts[counts.length >> 1]}`
  )
}
