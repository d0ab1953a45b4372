// Starts what a suite runs against: TernMQ, or the real RabbitMQ.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { Rabbitmq } from '#ternmq/test/harness/rabbitmq.ts'
import { Ending } from '#ternmq/test/harness/test-end.ts'
import { startServer } from '../../client-kit/ternmq.mjs'
import { aclSettings, certificates, credentials, tlsServer } from '../../interop/runner/settings.mjs'
import { traitsOf } from '../differences.mjs'

const starts = { ternmq: startTernmq, rabbitmq: startRabbitmq }

const QUICK_STATISTICS = { collect_statistics_interval: 500, quorum_tick_interval: 500 }

const CA = join(certificates, 'ca.pem')

/** Settings with the same effect on both brokers. */
const SETUPS = {
  plain: {},
  monitored: { ternmq: { metricsForRabbitmq: true } },
  users: {
    login: `${credentials.accessKey}:${credentials.secretKey}`,
    ternmq: {
      authenticationEnabled: true,
      authorizationEnabled: true,
      initAuthenticationUser: aclSettings.initAuthenticationUser,
      tlsServerNeedClientAuth: 'optional',
      tlsServerTrustCertPath: CA,
      amqpCertificateUser: 'CN',
    },
    rabbitmq: {
      default_user: credentials.accessKey,
      default_pass: credentials.secretKey,
      'auth_mechanisms.1': 'PLAIN',
      'auth_mechanisms.2': 'EXTERNAL',
      'ssl_options.cacertfile': CA,
      'ssl_options.verify': 'verify_peer',
      'ssl_options.fail_if_no_peer_cert': false,
      ssl_cert_login_from: 'common_name',
    },
  },
  'full-disk': {
    ternmq: { diskSpaceWarningLevelRatio: 1 },
    rabbitmq: { 'disk_free_limit.absolute': '1000000GB' },
  },
}

/**
 * Starts a broker, passes it to `use` and kills it afterwards. The broker has:
 *     port, url, tlsUrl           its addresses. The URLs include a login
 *     api(method, path, body)     calls the management API, and returns the parsed response
 *     killAndStart()              kill -9, and a start with the same ports and data
 *     traits                      its values in differences.mjs
 *     env                         environment variables for the test programs
 * @param options `kind`, `dir`, `setup`, for RabbitMQ `version`, and for TernMQ `shape`. With `raft`, the addresses are those of a follower
 */
export async function withBroker({ kind, setup = 'plain', ...options }, use) {
  const ending = new Ending()
  try {
    const { login = 'guest:guest', [kind]: settings } = SETUPS[setup]
    const { port, tlsPort, managementPort, metricsPort, server } = await starts[kind](ending, {
      ...options,
      settings,
      setup,
    })
    const [url, tlsUrl] = [`amqp://${login}@127.0.0.1:${port}`, `amqps://${login}@localhost:${tlsPort}`]
    const traits = traitsOf(kind)
    await use({
      ...{ port, managementPort, metricsPort, url, tlsUrl, traits, api: apiAt(managementPort, login) },
      killAndStart: () => server.kill().then(() => server.start()),
      env: { BROKER_URL: url, AMQP_TLS_URL: tlsUrl, AMQP_CA: CA, BROKER_TRAITS: JSON.stringify(traits) },
    })
  } finally {
    await ending.run()
  }
}

async function startTernmq(t, options) {
  const listeners = ({ broker, http }) => ({ amqpListenPort: broker, amqpManagementPort: http })
  const { ports, server } = await startServer(t, options, listeners)
  return {
    port: ports.broker,
    tlsPort: ports.broker,
    managementPort: ports.http,
    metricsPort: server.ports.http,
    server,
  }
}

async function startRabbitmq(t, { dir, settings, setup, version }) {
  const isMonitored = setup === 'monitored'
  const server = await Rabbitmq.start(t, {
    version,
    dir: join(dir, `rabbitmq${version ?? ''}`),
    plugins: [
      'management',
      'consistent_hash_exchange',
      'auth_mechanism_ssl',
      ...(isMonitored ? ['prometheus'] : []),
    ],
    tls: { cert: tlsServer.tlsServerCertPath, key: tlsServer.tlsServerKeyPath },
    // by default, RabbitMQ looks for late acknowledgements once a minute, and has statistics after 5 s
    advanced: { channel_tick_interval: 500, ...(isMonitored && QUICK_STATISTICS) },
    settings,
  })
  return { ...server, server }
}

function apiAt(port, login) {
  const headers = { authorization: `Basic ${btoa(login)}`, 'content-type': 'application/json' }
  return async (method, path, body) => {
    const response = await fetch(`http://127.0.0.1:${port}/api/${path}`, {
      method,
      headers,
      body: JSON.stringify(body),
    })
    const text = await response.text()
    assert.ok(response.ok, `${method} ${path}: ${response.status} ${text}`)
    return text === '' ? undefined : JSON.parse(text)
  }
}
