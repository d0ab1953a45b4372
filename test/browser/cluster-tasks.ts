// The dashboard of a cluster with a catalogue.
import assert from 'node:assert/strict'
import type { Checks } from './check.ts'
import { withServer } from './first-start.ts'
import type { Visitor } from './visitor.ts'

export const clusterTasks: Checks = {
  cluster: (parts) =>
    withServer(parts, ['--shards', '2', '--amqp-listen-port', '0'], async (visitor) => {
      await visitor.sees('No problems were found.')
      await visitor.menu('Topics')
      await visitor.change(
        'Create topic',
        { Name: 'orders', Brokers: 'Spread over all broker groups' },
        'Create',
      )
      await visitor.menu('AMQP queues')
      await visitor.click('Create virtual host')
      await visitor.fill({ Name: 'shop', 'Broker group': 'broker-a-1' })
      await visitor.click('Create')
      await visitor.sees(/shop on broker-a-1/)
      await visitor.click('Close')

      const drain = await visitor.page.request.post(
        new URL('/api/v1/cluster/drain-group', visitor.page.url()).href,
        { data: { name: 'broker-a-1' } },
      )
      assert.ok(drain.ok(), await drain.text())
      await visitor.menu('Cluster')
      await visitor.rows('Machines', /Up.*2 of 2/).waitFor()
      await visitor.click('Broker groups')
      await visitor.rows('Broker groups', /broker-a-1UpDraining/).waitFor()
      await visitor
        .rows('Cluster operations', 'Running')
        .getByRole('progressbar')
        .waitFor({ state: 'attached' })
      await visitor.examine('cluster-groups')
      await manyMachines(visitor)
    }),
}

/** The response is made up. */
async function manyMachines(visitor: Visitor): Promise<void> {
  const rows = Array.from({ length: 100 }, (_, index) => ({
    ...{ machine: `10.0.0.${index}`, zone: `zone-${index % 3}`, state: 'active', members: 12 },
    ...(index === 77 ? { health: 'down', up: 0, leaders: 0 } : { health: 'up', up: 12, leaders: 4 }),
    brokers: Array.from({ length: 12 }, (_, slot) => `broker-a-${4 * index + slot}/n${slot % 3}`).join(', '),
  }))
  const json = { rows, notes: [], warnings: [], command: '' }
  await visitor.page.route('**/cluster/machines*', (route) => route.fulfill({ json }))
  await visitor.click('Machines')
  await visitor.rows('Machines').first().getByText('10.0.0.77').waitFor()
  await visitor.examine('cluster-machines')
}
