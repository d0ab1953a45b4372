import assert from 'node:assert/strict'
import { it } from 'node:test'
import { connect, credentials } from 'amqplib'
import { VhostLogin } from '#ternmq/access/vhost-login.ts'
import { testPem, testPemPath } from '#ternmq/base/host/test-kit/test-pem.ts'
import { RaftGroup } from '../harness/raft-group.ts'
import { addressAt } from './sites.ts'

it("takes the user of EXTERNAL from the client's certificate at each Raft member, never from a member's", async (t) => {
  const [cert, key, ca] = [testPemPath('server.pem'), testPemPath('server.key'), testPemPath('ca.pem')]
  const group = await RaftGroup.startSteady(t, {
    ...{ amqpListenPort: '0', tlsEnable: 'true', tlsServerNeedClientAuth: 'optional' },
    ...{ tlsServerCertPath: cert, tlsServerKeyPath: key, tlsServerTrustCertPath: ca },
    ...{ tlsClientCertPath: cert, tlsClientKeyPath: key, tlsClientTrustCertPath: ca },
  })
  const { mock } = t.mock.method(VhostLogin, 'open')
  const options = { ca: testPem('ca.pem'), servername: 'localhost', credentials: credentials.external() }
  for (const member of [group.leader, group.follower]) {
    const address = addressAt(member?.system, 'amqp')
    for (const scheme of ['amqp', 'amqps'])
      await assert.rejects(connect(`${scheme}://${address}`, options), /EXTERNAL is not provided/)
    const certified = { ...options, cert: testPem('client.pem'), key: testPem('client.key') }
    await assert.rejects(connect(`amqps://${address}`, certified), /403 .* mechanism EXTERNAL/)
    assert.deepEqual(mock.calls.at(-1)?.arguments[2], { user: 'CN=TernMQ test client', isCertified: true })
  }
})
