import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { catalogueReadings } from '#ternmq/alerts/catalogue-readings.ts'
import type { Sample } from '#ternmq/base/metric.ts'
import { catalogueMetrics } from '#ternmq/monitoring/catalogue-metrics.ts'
import { GROUPS } from '#ternmq/protocol/catalogue/groups.ts'
import { eventually } from '../harness/eventually.ts'
import { JoinedCluster } from '../harness/joined-cluster.ts'

function toolsOf(cluster: JoinedCluster) {
  return {
    async shows(list: string, fields: string, expected: string[]): Promise<void> {
      await eventually(async () => {
        const rows = await cluster.cli.rows<Record<string, unknown>>('cluster', list)
        assert.deepEqual(
          rows.map((row) => fields.replace(/\w+/g, (name) => String(row[name]))),
          expected,
        )
      })
    },
    async prints(line: string, exitCode: number, text: RegExp): Promise<void> {
      const run = await cluster.cli.run(...line.split(' '))
      assert.match(run.out + run.error, text)
      assert.equal(run.exitCode, exitCode, run.out + run.error)
    },
    alertsOf: async (group: string): Promise<string[]> =>
      (await catalogueReadings(cluster.broker(group).catalogue, [])).map(
        ({ kind, subject }) => `${kind} ${subject}`,
      ),
  }
}

describe('the tools in a catalogue', () => {
  it('name missing machines and groups, also while the keeper is down', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1 }, { machineName: 'm1' })
    const { alertsOf, prints, shows } = toolsOf(cluster)
    await cluster.add('b', 1, { machineName: 'm2' })
    await shows('groups', 'broker health machine isKeeper', ['a up m1 true', 'b up m2 false'])
    await prints('doctor', 0, /keeper a is a single broker/)
    await prints('check brokers', 0, /keeper a is a single broker/)

    await cluster.stop('b')
    await shows('machines', 'machine health leaders', ['m1 up 1', 'm2 down 0'])
    await shows('problems', 'kind', ['brokerGroupDown', 'machineDown', 'singleKeeper'])
    await prints('doctor', 1, /Machine m2 is missing, with b/)
    await prints('check brokers', 2, /Broker group b is down: its master at \S+ on machine m2/)
    await prints('check brokers --broker a', 0, /OK/)
    await prints('cluster members --broker b', 0, /b .*down/)
    assert.deepEqual(await alertsOf('a'), ['machineDown m2', 'brokerGroupDown b', 'singleKeeper a'])

    await cluster.start('b')
    await cluster.settled()
    await cluster.stop('a')
    await shows('members', 'broker health', ['a down', 'b up'])
    await prints('doctor', 1, /wait for the keeper a/)
    await eventually(async () => assert.deepEqual(await alertsOf('b'), ['keeperDown a']))

    await cluster.stop('b')
    await cluster.start('b')
    await shows('groups', 'broker health', ['a down', 'b waiting'])
    await prints('doctor', 1, /b serves no clients/)
    await prints('cluster problems', 0, /b serves no clients/)
    await prints('check brokers', 2, /b serves no clients/)
    const broker = cluster.broker('b')
    const values = catalogueMetrics.map((metric) => (metric.samples({ broker }) as Sample[])[0]?.value)
    assert.deepEqual(values, [broker.catalogue.applied, broker.catalogue.applied, 1, 0])
  })

  it('accept drains, a keeper without topics and a topic on one group, and name a missing member [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(t, {})
    const { prints, shows } = toolsOf(cluster)
    await cluster.add('a', 3, { catalogueGroup: 'a', takesTopics: 'false' })
    await cluster.add('b')
    await cluster.add('c')
    await prints('topic create orders --broker b', 0, /orders/)
    const isQuiet = async (): Promise<void> => {
      await shows('problems', 'finding', [])
      await prints('doctor', 0, /responds/)
      await prints('check brokers', 0, /OK/)
    }
    await prints('cluster drain-group c --grace 1h', 0, /Operation 1/)
    await eventually(() => prints('cluster operations', 0, /1 waits/))
    await isQuiet()
    await prints('cluster cancel 1 --wait', 0, /cancelled/)
    await prints('cluster drain-group c --grace 0 --wait', 0, /done/)
    assert.equal(cluster.broker('a').catalogue.get(GROUPS, 'c')?.state, 'drained')
    await isQuiet()
    await cluster.stop('c')
    await isQuiet()

    const follower = cluster.members('a').find((member) => member !== cluster.leader('a'))
    await follower?.stop()
    await shows('groups', 'broker health up', ['a degraded 2', 'b up 1', 'c down 0'])
    await eventually(() => prints('cluster problems', 0, new RegExp(`Member ${follower?.name} of a`)))
  })
})
