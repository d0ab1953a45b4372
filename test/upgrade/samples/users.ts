import assert from 'node:assert/strict'
import { AlterUserScramCredentials } from '#ternmq/modules/kafka/gateway/admin/scram-users.ts'
import { upsertionOf } from '#ternmq/modules/kafka/test-kit/test-admin.ts'
import { basic, ROOT } from '../../e2e/guarded.ts'
import { eventually } from '../../harness/eventually.ts'
import { logIn } from '../../harness/kafka-login.ts'
import { clientAt, PATIENT, type Site } from '../group.ts'
import { amqpUrl, createHost, withChannel } from './amqp.ts'
import { kafkaAt } from './kafka.ts'
import { deviceAt } from './mqtt.ts'
import { createQueue } from './rocketmq.ts'
import type { Check, Sample } from './sample.ts'

const [PASSWORD, WRONG] = ['a long password', 'another password']

export const userSamples: readonly Sample[] = [
  { about: 'a user with policies', level: 1, protocols: [], write: writeUser },
  { about: 'a SCRAM user', level: 4, protocols: ['kafka' as const], write: writeScramUser },
  {
    about: 'an AMQP user with permissions',
    level: 6,
    protocols: ['management' as const],
    write: writeHostUser,
  },
  { about: 'an MQTT device with a rule', level: 6, protocols: ['mqtt' as const], write: writeDevice },
].map((sample) => ({ ...sample, needsUsers: true }))

async function writeUser(site: Site, name: string): Promise<Check> {
  await using client = await clientAt(site)
  const [own, other] = [`${name}-own`, `${name}-other`]
  const queues = [await createQueue(site, client, own), await createQueue(site, client, other)]
  await site.cli.json('acl', 'create-user', name, '--password', PASSWORD)
  await site.cli.json('acl', 'grant', `User:${name}`, `Topic:${own}`, 'Pub')

  return async (later) => {
    await using root = await clientAt(later)
    for (const queue of queues) await eventually(() => root.admin.maxOffset(queue))
    await using user = await clientAt(later, { accessKey: name, secretKey: PASSWORD })
    await using impostor = await clientAt(later, { accessKey: name, secretKey: WRONG })
    assert.equal((await user.producer(PATIENT).send({ topic: own, body: 'x' })).status, 'SEND_OK')
    await assert.rejects(user.producer(PATIENT).send({ topic: other, body: 'x' }), { code: 'noPermission' })
    await assert.rejects(impostor.producer(PATIENT).send({ topic: own, body: 'x' }), { code: 'noPermission' })
  }
}

async function writeScramUser(site: Site, username: string): Promise<Check> {
  const root = await logIn(site.t, `127.0.0.1:${site.ports.kafka}`, ROOT)
  await root.ask(AlterUserScramCredentials, { upsertions: [upsertionOf(username, PASSWORD)] })
  root.close()

  return async (later) => {
    const connect = (password: string): Promise<void> => {
      const admin = kafkaAt(later, { sasl: { mechanism: 'scram-sha-256', username, password } }).admin()
      return admin.connect().finally(() => admin.disconnect())
    }
    await connect(PASSWORD)
    await assert.rejects(connect(WRONG), { name: 'KafkaJSSASLAuthenticationError' })
  }
}

async function writeHostUser(site: Site, name: string): Promise<Check> {
  await createHost(site, name)
  const put = async (path: string, content: object): Promise<void> => {
    const headers = { ...basic(ROOT.accessKey, ROOT.secretKey), 'content-type': 'application/json' }
    const url = `http://127.0.0.1:${site.ports.management}/api/${path}`
    const response = await fetch(url, { method: 'PUT', headers, body: JSON.stringify(content) })
    assert.equal(response.status, 201, await response.text())
  }
  await put(`users/${name}`, { password: PASSWORD, tags: '' })
  await put(`permissions/${name}/${name}`, { configure: '^own$', read: '', write: '' })

  return async (later) => {
    const declare = (secretKey: string, queue: string): Promise<void> =>
      withChannel(amqpUrl(later, name, { accessKey: name, secretKey }), (channel) =>
        channel.assertQueue(queue),
      )
    await declare(PASSWORD, 'own')
    await assert.rejects(declare(PASSWORD, 'other'), /ACCESS.REFUSED/)
    await assert.rejects(declare(WRONG, 'own'), /ACCESS.REFUSED/)
  }
}

async function writeDevice(site: Site, username: string): Promise<Check> {
  await site.cli.json('device', 'set-password', username, '--password', PASSWORD)
  await site.cli.json('device', 'add-rule', 'write', `${username}/own`, '--username', username, '--enforce')

  return async (later) => {
    await using device = await deviceAt(later, { username, password: PASSWORD })
    await device.client.publishAsync(`${username}/own`, 'x', { qos: 1 })
    await assert.rejects(device.client.publishAsync(`${username}/other`, 'x', { qos: 1 }), /Not authorized/)
    await assert.rejects(
      deviceAt(later, { username, password: WRONG }),
      /Bad User Name or Password|Not authorized/,
    )
  }
}
