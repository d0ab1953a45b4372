// Ten tasks of operators. Each uses only the page, and checks its effect with the command line or a client.
import assert from 'node:assert/strict'
import { connect } from '#ternmq/client/index.ts'
import { eventually } from '../harness/eventually.ts'
import type { Checks } from './check.ts'
import type { Scene } from './scene.ts'
import type { Visitor } from './visitor.ts'

export const tasks: Checks = {
  async 'find-stuck-group'({ visitor }) {
    const problem = visitor.panel('Problems').getByRole('listitem').filter({ hasText: 'billing' })
    await problem.getByText(/^ternmq /).waitFor()
    await visitor
      .rows('Largest backlogs')
      .first()
      .filter({ hasText: /billing.*No members/ })
      .waitFor()
    await visitor.screenshot('overview')
    await visitor.click('Open the group', problem)
    await visitor.sees('No consumer of this group is connected')
    await visitor
      .rows('Queues', /orders.*broker-b.*Next message/)
      .nth(3)
      .waitFor()
    await visitor.screenshot('find-stuck-group')
  },

  async 'reset-and-undo'({ visitor, scene }) {
    const lag = (): Promise<number> => lagOf(scene, 'archiver', 'audit-trail')
    await openGroup(visitor, 'archiver')
    await visitor.click('Reset offsets')
    await visitor.fill({ 'Move to': 'latest' })
    await visitor.click('Preview')
    await visitor.sees('Messages to consume again: 0.')
    // other input needs another preview
    await visitor.fill({ 'Move to': 'earliest' })
    await visitor.click('Preview')
    await visitor.sees('Nothing is changed yet. Messages to consume again: 500. Messages to skip: 0.')
    assert.equal(await lag(), 0)
    await visitor.screenshot('reset-preview')
    await visitor.click('Reset')
    await visitor.sees('The offsets were reset.')
    assert.equal(await lag(), 500)
    await visitor.click('Undo')
    await visitor.sees('The previous offsets are restored.')
    assert.equal(await lag(), 0)
    await visitor.screenshot('reset-and-undo')
    await visitor.click('Close')

    // the list of changes undoes the undo, on both brokers
    await visitor.click('Offset changes')
    await visitor.click('Undo', visitor.rows('Offset changes', 'broker-a, broker-b').first())
    await visitor.click('Undo')
    await visitor.sees('The previous offsets are restored.')
    assert.equal(await lag(), 500)
  },

  async 'redrive-dead-letters'({ visitor, scene }) {
    await visitor.menu('Dead letters')
    await visitor.click('ledger')
    await visitor.rows('Dead letters', 'Not redriven').nth(24).waitFor()
    await visitor.click('Redrive all that match')
    await visitor.fill({ 'Messages per second': '10' })
    await visitor.click('Dry run')
    await visitor.sees('Dead letters to send: 25.')
    assert.equal(scene.ledgerConsumed(), 0)
    await visitor.click('Redrive')
    await visitor.dialog.getByRole('progressbar').waitFor()
    await visitor.saveScreen('redrive-progress')
    await visitor.sees('Redriven: 25. Skipped: 0. Failed: 0.')
    await eventually(() => assert.equal(scene.ledgerConsumed(), 25))
    await visitor.click('Close')
    await visitor.panel('Dead letters').getByText('Redriven', { exact: true }).nth(24).waitFor()
    await visitor.screenshot('redrive-dead-letters')
    await visitor.click('Delete', visitor.rows('Dead letters', 'Redriven').first())
    await visitor.fill({ 'Type ledger to confirm': 'ledger' })
    await visitor.click('Preview')
    await visitor.sees('Messages that are lost: 1.')
    await visitor.click('Delete')
    await visitor.sees('Deleted: 1.')
    await visitor.click('Close')
    await eventually(async () => assert.equal(await visitor.rows('Dead letters', 'Redriven').count(), 24))
  },

  async 'rescue-backlog'({ visitor, scene }) {
    await openGroup(visitor, 'warehouse')
    await visitor.click('Rescue backlog')
    await visitor.fill({ 'Queues per broker': '16' })
    await visitor.click('Preview')
    await visitor.sees('Messages to move to clicks-rescue: 2,000.')
    await visitor.screenshot('rescue-preview')
    await visitor.click('Move the messages')
    await visitor.sees('Moved messages: 2,000.')
    assert.equal(await lagOf(scene, 'warehouse', 'clicks'), 0)
    assert.equal(await lagOf(scene, 'warehouse', 'clicks-rescue'), 2000)
    await visitor.click('clicks-rescue')
    await visitor.rows('Queues').nth(31).waitFor()
    await visitor.screenshot('rescue-backlog')
  },

  async 'find-by-key'({ visitor }) {
    await findOrder(visitor)
    assert.equal(await visitor.rows('Results').count(), 1)
    await visitor.screenshot('find-by-key')
  },

  async 'why-not-consumed'({ visitor }) {
    await findOrder(visitor)
    await visitor.rows('Results').getByRole('link').click()
    await visitor.rows('Was it consumed?', /billing.*No members/).waitFor()
    await visitor.rows('Was it consumed?', /fraud-check.*Filtered out/).waitFor()
    await visitor.rows('Was it consumed?', /shipping.*Consumed/).waitFor()
    await visitor.rows('Trace', 'sent').waitFor()
    await visitor.screenshot('why-not-consumed')
  },

  async 'create-topic'({ visitor, scene }) {
    await visitor.menu('Topics')
    await visitor.click('Create topic')
    await visitor.fill({ Name: 'no spaces' })
    await visitor.click('Create')
    await visitor.dialog.getByRole('alert').waitFor()
    await visitor.fill({ Name: 'refunds', 'Queues per broker': '3', Type: 'FIFO' })
    await visitor.click('Create')
    await visitor.sees('Created topic refunds on broker-a, broker-b.')
    await visitor.click('Close')
    await eventually(async () =>
      assert.equal((await scene.ternmq<unknown[]>('topic', 'status', 'refunds')).length, 6),
    )
    await visitor.fill({ Filter: 'refunds fifo' })
    await visitor.rows('All topics', /^refundsOrdered6/).waitFor()
    await visitor.screenshot('create-topic')
  },

  async 'find-replica-behind'({ visitor, scene }) {
    await visitor.click(
      'Show the brokers',
      visitor.panel('Problems').getByRole('listitem').filter({ hasText: scene.slave }),
    )
    await visitor
      .rows('Replication', scene.slave)
      .filter({ hasText: /Behind.*\d [KM]iB/ })
      .waitFor()
    await visitor.screenshot('find-replica-behind')
  },

  async 'add-user'({ visitor, scene }) {
    await scene.catchUpSlave()
    await visitor.menu('Users and policies')
    await visitor.click('Create user')
    await visitor.fill({ Name: 'tracker', 'Secret key': 'a secret of tracker' })
    await visitor.click('Create')
    await visitor.sees('Created user tracker')
    assert.doesNotMatch(String(await visitor.dialog.textContent()), /a secret of tracker/)
    await visitor.click('Close')
    await visitor.click('Add policy', visitor.rows('Users', 'tracker'))
    await visitor.fill({ Resources: 'Topic:emails' })
    await visitor.dialog.getByLabel('Pub').check()
    await visitor.click('Save')
    await visitor.click('Close')
    await visitor.click('Add policy', visitor.rows('Users', 'tracker'))
    await visitor.fill({ Resources: 'Topic:emails' })
    for (const action of ['Pub', 'Get'])
      await visitor.dialog.getByRole('checkbox', { name: action, exact: true }).check()
    await visitor.sees('Topic:emails: Allowed Pub')
    assert.ok(await visitor.dialog.getByRole('button', { name: 'Save' }).isDisabled())
    await visitor.dialog.getByLabel('Replace the present policy').check()
    await visitor.screenshot('replace-policy')
    await visitor.click('Save')
    await visitor.click('Close')
    await visitor.click('Test a permission')
    await visitor.fill({ User: 'tracker', Name: 'payments' })
    await visitor.click('Test')
    await visitor.rows('Result', /^Denied/).waitFor()
    await visitor.fill({ Name: 'emails' })
    await visitor.click('Test')
    await visitor.rows('Result', /^Allowed/).waitFor()
    await visitor.screenshot('add-user')

    const client = await connect({
      namesrv: scene.namesrv,
      accessKey: 'tracker',
      secretKey: 'a secret of tracker',
    })
    try {
      assert.equal((await client.producer().send({ topic: 'emails', body: '{}' })).status, 'SEND_OK')
      await assert.rejects(client.producer().send({ topic: 'payments', body: '{}' }), {
        code: 'noPermission',
      })
    } finally {
      await client.close()
    }
    await visitor.menu('Audit log')
    await visitor
      .rows('Changes, and reads of messages', /root.*127\.0\.0\.1.*Create user.*tracker/)
      .first()
      .waitFor()
  },

  async 'find-slow-member'({ visitor }) {
    await visitor.click(
      'Show the members',
      visitor.panel('Problems').getByRole('listitem').filter({ hasText: 'analytics-3' }),
    )
    await visitor.rows('Members', /analytics-3.*Slow/).waitFor()
    assert.equal(await visitor.rows('Members', 'Slow').count(), 1)
    assert.equal(await visitor.rows('Members').count(), 3)
    await visitor.screenshot('find-slow-member')
  },
}

async function openGroup(visitor: Visitor, group: string): Promise<void> {
  await visitor.menu('Groups')
  await visitor.fill({ Filter: group })
  await visitor.click(group)
  await visitor.rows('Queues').first().waitFor()
}

async function findOrder(visitor: Visitor): Promise<void> {
  await visitor.menu('Messages')
  await visitor.click('By key')
  await visitor.fill({ Key: 'order-4711', Topic: 'orders' })
  await visitor.click('Search')
  await visitor.rows('Results', 'order-4711').waitFor()
}

async function lagOf(scene: Scene, group: string, topic: string): Promise<number> {
  const rows = await scene.ternmq<{ lag: number }[]>('offset', 'show', group, topic)
  return rows.reduce((sum, { lag }) => sum + lag, 0)
}
