// The Java client behind the real HAProxy, which uses the PROXY protocol.

import assert from 'node:assert/strict'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { javaProgram } from './java-program.mjs'
import { Child } from './processes.mjs'
import { runProgram } from './program.mjs'
import { withTarget } from './targets.mjs'

const SUITE_MS_MAX = 300_000

/** HAProxy listens here, on the ports of the target. Linux has this loopback address without any setup. */
const FRONT = '127.0.0.2'

/** HAProxy sends this address for each client, as if it were on another machine. */
const CLIENT = '203.0.113.7'

/** Options of a server in haproxy.cfg. The checksum is an extension of the header. */
const VERSIONS = { v1: 'send-proxy', v2: 'send-proxy-v2 proxy-v2-options crc32c' }

/** @param tls settings of the servers and properties of the client, for TLS */
export function haproxySuite(tls) {
  return async ({ name, dir, kind, report }) => {
    const settings = { ...tls.settings, brokerIP1: FRONT, proxyProtocolAddresses: '127.0.0.1' }
    await withTarget({ kind, dir: join(dir, 'target'), settings }, async (target) => {
      for (const [version, option] of Object.entries(VERSIONS))
        await runBehindHaproxy({
          suite: `${name}-${version}`,
          dir: join(dir, version),
          target,
          option,
          tls,
          report,
        })
      if (kind !== 'ternmq') return
      const warning = /.*PROXY.*/.exec(await readFile(join(dir, 'target/ternmq.log'), 'utf8'))
      await report.check(`${name} quiet health checks`, () => assert.equal(warning?.[0], undefined))
    })
  }
}

async function runBehindHaproxy({ suite, dir, target, option, tls, report }) {
  const haproxy = await startHaproxy({ dir, target, option })
  const front = { namesrv: frontOf(target.namesrv), broker: target.broker, traits: target.traits }
  try {
    for (const [suffix, properties] of Object.entries({ plain: [], tls: tls.properties }))
      await runProgram({
        ...javaProgram({
          ...{ module: 'client5', serialization: 'JSON', program: 'balancer', dir, target: front },
          properties: [...properties, `-Dinterop.clientIp=${CLIENT}`],
        }),
        ...{ suite: `${suite}-${suffix}`, target, report, limitMs: SUITE_MS_MAX },
        logFile: join(dir, 'client.log'),
      })
  } finally {
    await haproxy.stop()
  }
}

function frontOf(address) {
  return `${FRONT}:${portOf(address)}`
}

function portOf(address) {
  return address.split(':')[1]
}

async function startHaproxy({ dir, target, option }) {
  const listeners = Object.entries({ namesrv: target.namesrv, broker: target.broker }).flatMap(
    ([name, address]) => [
      `listen ${name}`,
      `  bind ${frontOf(address)}`,
      `  tcp-request connection set-src ipv4(${CLIENT})`,
      `  server ${name} 127.0.0.1:${portOf(address)} ${option} check inter 200ms`,
    ],
  )
  const defaults = [
    'defaults',
    '  mode tcp',
    '  timeout connect 5s',
    '  timeout client 130s',
    '  timeout server 130s',
  ]
  await mkdir(dir)
  await writeFile(join(dir, 'haproxy.cfg'), [...defaults, ...listeners, ''].join('\n'))
  return new Promise((resolve, reject) => {
    const child = new Child({
      name: 'haproxy',
      command: 'haproxy',
      args: ['-W', '-db', '-f', join(dir, 'haproxy.cfg')],
      logFile: join(dir, 'haproxy.log'),
      onOutput: (text) => text.includes('Loading success') && resolve(child),
    })
    child.ended.then((how) => reject(new Error(`haproxy ended with ${how}, see ${dir}`)))
  })
}
