// The suites of the official gRPC clients for Go, Python, Node.js and Rust (../grpc).
import { join } from 'node:path'
import { fullChecks, openChecks, shop, signedChecks } from '../grpc/checks.mjs'
import { buildGo, buildRust, installPackages, installVenv } from './build.mjs'
import { grpcSuite } from './grpc.mjs'
import { interopDir } from './places.mjs'
import { aclSettings, certificates, credentials } from './settings.mjs'

const inGrpc = (path) => join(interopDir, 'grpc', path)
const caFile = join(certificates, 'ca.pem')
/** On a busy machine RocketMQ would refuse sends that have waited for 200 ms. */
const patient = { brokerFastFailureEnable: false }
const allFeatures = ['push', 'invisible', 'recall']

/**
 * The client for Go verifies no certificate. The others verify it against the CAs of the system,
 * which only a variable can replace.
 */
const clients = {
  go: {
    command: [inGrpc('go/bin/driver')],
    install: (dir) => buildGo(dir, inGrpc('go'), inGrpc('go/bin/driver')),
    features: allFeatures,
    createsCertificate: true,
  },
  python: {
    command: [inGrpc('python/target/bin/python'), inGrpc('python/driver.py')],
    install: (dir) => installVenv(dir, inGrpc('python')),
    features: allFeatures,
    env: { GRPC_DEFAULT_SSL_ROOTS_FILE_PATH: caFile },
  },
  node: {
    command: [process.execPath, inGrpc('node/driver.mjs')],
    install: (dir) => installPackages(dir, inGrpc('node')),
    features: [...allFeatures, 'otherTopics'],
    env: { GRPC_DEFAULT_SSL_ROOTS_FILE_PATH: caFile },
  },
  // its first build takes minutes
  rust: {
    command: [inGrpc('rust/target/debug/driver')],
    install: (dir) => buildRust(dir, inGrpc('rust')),
    features: [],
    env: { SSL_CERT_FILE: caFile },
    isOptional: true,
  },
}

/** Entries of `suites`. */
export const grpcClientSuites = Object.entries(clients).flatMap(([language, client]) => {
  let installed
  const install = (dir) => (installed ??= client.install(dir))
  return [
    grpcSuite({
      ...{ name: `grpc-${language}`, install, ...suiteOf(client, openChecks) },
      settings: patient,
      // messages that a killed server has handed out return soon
      gatewaySettings: { defaultInvisibleTimeMills: 10_000 },
    }),
    grpcSuite({
      ...{ name: `grpc-${language}-acl`, install, ...suiteOf(client, signedChecks) },
      ...{
        settings: { ...patient, ...aclSettings },
        signer: credentials,
        prepare: createShop,
        transports: ['tls'],
      },
    }),
    grpcSuite({
      ...{ name: `grpc-${language}-full`, install, ...suiteOf(client, fullChecks) },
      transports: ['plain'],
      ternmqOnly: Object.keys(fullChecks),
    }),
  ]
})

function suiteOf({ command, features, env, createsCertificate, isOptional }, checks) {
  const names = Object.keys(checks).filter(
    (name) => !checks[name].needs || features.includes(checks[name].needs),
  )
  return {
    ...{ createsCertificate, isOptional },
    names: () => names,
    topics: Object.fromEntries(names.map((name) => [name, checks[name].type])),
    program: ({ dir, checks: chosen }) => ({
      command: process.execPath,
      args: [inGrpc('main.mjs'), JSON.stringify({ command, features }), ...chosen],
      // the clients write their logs below HOME
      env: { ...env, HOME: dir },
    }),
  }
}

async function createShop(ternmq) {
  const resources = (checks) => checks.flatMap((check) => [`Topic:${check}-tls`, `Group:${check}-tls`]).join()
  const user = `User:${shop.accessKey}`
  await ternmq('acl', 'create-user', shop.accessKey, '--password', shop.secretKey)
  await ternmq('acl', 'grant', user, resources(['signed', 'signed-push', 'wrong-secret']), 'Pub,Sub')
  await ternmq('acl', 'grant', user, resources(['forbidden']), 'Sub')
}
