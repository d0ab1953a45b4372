import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { it } from 'node:test'
import { freePorts } from '../../harness/free-ports.ts'
import { TestCli } from '../../harness/test-cli.ts'
import { amqpSite } from '../amqp-site.ts'

it('a master without its slave refuses only durable changes, and reports an alarm', async (t) => {
  const site = await amqpSite(t, {
    ...{ brokerRole: 'SYNC_MASTER', inSyncReplicas: '2' },
    ...{ haListenPort: `${(await freePorts()).broker}`, haSecret: 'abcdefghijklmnopqrstuvw' },
  })
  const declarer = await site.channel()
  assert.ok(declarer.connection instanceof EventEmitter)
  const reason = once(declarer.connection, 'error')
  await assert.rejects(declarer.assertQueue('q'))
  assert.match(String(await reason), /506.*a slave is missing: 1 of 2/)
  const channel = await site.channel()
  await channel.assertQueue('', { exclusive: true })
  channel.sendToQueue('q', Buffer.from('m'))
  await assert.rejects(channel.waitForConfirms(), /nack/)
  await channel.checkQueue('q')
  channel.ack((await channel.get('q')) || assert.fail())
  await channel.close()
  await site.api.expect(503, 'guest GET health/checks/alarms')
})

it('the audit log names the user of a failed AMQP login only if it exists', async (t) => {
  const site = await amqpSite(t)
  await site.api.expect(201, 'guest PUT users/alice', { password: 'another', tags: '' })
  for (const user of ['alice', 'nobody']) await assert.rejects(site.channel(user), /403/)
  const { out } = await new TestCli(site.system).run('broker', 'audit')
  assert.match(out, /alice.*connection\.start-ok/)
  assert.doesNotMatch(out, /nobody/)
})
