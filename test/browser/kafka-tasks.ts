// The dashboard for the user of a Kafka client.
import assert from 'node:assert/strict'
import { GROUP, kafkaUser, TOPIC } from '../harness/kafka-user.ts'
import type { Checks } from './check.ts'
import { withServer } from './first-start.ts'
import type { Visitor } from './visitor.ts'

export const kafkaTasks: Checks = {
  'kafka-user': (parts) =>
    withServer(parts, ['--kafka-listen-port', '0'], async (visitor, server) => {
      const { kafkaServers } = await server.logged('ready', 'dashboard')
      const user = await kafkaUser(String(kafkaServers))
      try {
        await user.admin.setOffsets({
          groupId: GROUP,
          topic: TOPIC,
          partitions: [{ partition: 1, offset: '0' }],
        })
        await findNames(visitor)
        await changeTopic(visitor)
        await readRecords(visitor)
        await visitor.menu('Clients')
        await visitor.rows('Connected producers and consumers', /^shop@.*Producer.*kafka/).waitFor()
      } finally {
        await user.close()
      }
    }),
}

async function findNames(visitor: Visitor): Promise<void> {
  await visitor.page.getByRole('link', { name: GROUP }).waitFor()
  assert.doesNotMatch((await visitor.page.getByRole('main').textContent()) ?? '', /warehouse%loader/)
  await visitor.menu('Topics')
  for (const name of ['web%clicks', TOPIC]) {
    await visitor.fill({ Filter: name })
    await visitor.rows('All topics', TOPIC).filter({ hasText: GROUP }).waitFor()
  }
  await visitor.page.keyboard.press('Control+K')
  await visitor.dialog.getByLabel(/^Page, topic/).fill(TOPIC)
  await visitor.click(`${TOPIC} Topic`)
}

async function changeTopic(visitor: Visitor): Promise<void> {
  await visitor.rows('Settings', /cleanup\.policycompact/).waitFor()
  await visitor.click('Edit')
  await visitor.fill({ 'retention.ms': '86400000' })
  await visitor.screenshot('kafka-edit')
  await visitor.click('Save')
  await visitor.click('Close')
  await visitor.rows('Settings', /retention\.ms86400000/).waitFor()
  await visitor.screenshot('kafka-topic')
  for (const [fields, queue] of [
    [{ Keys: 'c-2' }, 1],
    [{ Keys: 'c-2', 'Queue .partition.': '2' }, 2],
  ] as const) {
    await visitor.click('Send a message')
    await visitor.fill({ Body: 'fix', ...fields })
    await visitor.click('Send')
    assert.match(
      (await visitor.dialog.getByRole('link').getAttribute('href')) ?? '',
      new RegExp(`queue=${queue}&`),
    )
    await visitor.click('Close')
  }
}

async function readRecords(visitor: Visitor): Promise<void> {
  await visitor.click('Show messages')
  for (const row of [/0x0000002abinary key$/, /gone<null>$/, /faileddead letter$/])
    await visitor.rows('Results', row).waitFor()
  await visitor.screenshot('kafka-messages')
  await visitor.rows('Results', 'gone').getByRole('link').click()
  await visitor.sees('a tombstone')
  await visitor.menu('Messages')
  await visitor.click('By key')
  await visitor.page.getByLabel(/^Key/).waitFor()
  await visitor.fill({ Topic: TOPIC, Key: '{"id": 5}' })
  await visitor.click('Search')
  await visitor.rows('Results', 'json key').getByRole('link').click()
  await visitor.panel('Headers').getByText('0x00000003').waitFor()
  assert.doesNotMatch((await visitor.page.getByRole('main').textContent()) ?? '', /TERN_RECORD|web%clicks/)
  await visitor.screenshot('kafka-message')
  assert.deepEqual(await visitor.accessibilityProblems(), [])
}
