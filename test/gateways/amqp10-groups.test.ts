import assert from 'node:assert/strict'
import { once } from 'node:events'
import { it } from 'node:test'
import rhea from 'rhea'
import { VhostLogin } from '#ternmq/access/vhost-login.ts'
import { VhostAccounts } from '#ternmq/auth/vhost-accounts.ts'
import { testPem, testPemPath } from '#ternmq/base/host/test-kit/test-pem.ts'
import { endpointOf } from '#ternmq/base/written/address.ts'
import { VhostSession } from '#ternmq/modules/amqp/jms/client/vhost-session.ts'
import { amqpModel } from '#ternmq/modules/amqp/model/amqp-model.ts'
import { JoinedCluster } from '../harness/joined-cluster.ts'
import { addressAt } from './sites.ts'

it('serves AMQP 1.0 with EXTERNAL through a follower at the group of its virtual host, until the follower stops', async (t) => {
  const cluster = await JoinedCluster.start(
    t,
    { a: 1, b: 3 },
    {
      ...{
        amqpListenPort: '0',
        tlsServerNeedClientAuth: 'optional',
        tlsServerTrustCertPath: testPemPath('ca.pem'),
      },
      ...{ tlsServerCertPath: testPemPath('server.pem'), tlsServerKeyPath: testPemPath('server.key') },
    },
  )
  await cluster.cli.json('vhost', 'create', 'shop', '--broker', 'a')
  await cluster.settled()
  const follower = cluster.members('b').find((member) => member !== cluster.leader('b'))
  const options = {
    ...endpointOf(addressAt(follower?.system, 'amqp')),
    ...{ hostname: 'vhost:shop', servername: 'localhost', reconnect: false, enable_sasl_external: true },
    ...{ ca: testPem('ca.pem'), cert: testPem('client.pem'), key: testPem('client.key') },
  }
  const connect = () =>
    rhea
      .create_container()
      .connect({ ...options, transport: 'tls' })
      .on('disconnected', () => undefined)
  const connection = connect()
  const sender = connection.open_sender('q')
  sender.send({ body: 'a' })
  await once(sender, 'accepted')
  const facts = [...cluster.broker('a').feature(amqpModel).vhosts.connections()].map((each) => each.facts())
  assert.deepEqual(
    facts.map(({ host, isTls, mechanism }) => [host, isTls, mechanism]),
    [['shop', true, 'EXTERNAL']],
  )

  // a tick would end the guest's connection while the broker seems to have users
  t.mock.method(VhostSession.prototype, 'tick', () => undefined)
  const withUsers = t.mock.getter(VhostAccounts.prototype, 'hasOnlyGuest', () => false)
  const { mock } = t.mock.method(VhostLogin, 'open')
  await once(connect(), 'connection_error')
  assert.deepEqual(mock.calls.at(-1)?.arguments[2], { user: 'CN=TernMQ test client', isCertified: true })
  withUsers.mock.restore()

  const [[{ error }]] = await Promise.all([once(connection, 'connection_error'), follower?.stop()])
  assert.deepEqual(
    [error.condition, error.description],
    ['amqp:connection:forced', 'the broker is shutting down'],
  )
})
