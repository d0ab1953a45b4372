import { hostname } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { HUB } from '../faults/cluster/network.ts'
import { downloadJars } from '../harness/maven.ts'
import { type Addresses, CLIENTS_TOPIC, type Plan } from './clients/exchange.ts'
import { type Command, resultOf, run } from './programs.ts'
import type { Scene } from './scene.ts'
import { ternmq, untilSuccess } from './traffic.ts'

export const USUAL_PORTS: Readonly<Record<keyof Addresses, number>> = {
  ...{ namesrv: 9876, grpc: 8081, kafka: 9092, amqp: 5672, amqpManagement: 15_672 },
  ...{ mqtt: 1883, openwire: 61_616, stomp: 61_613 },
}

/** Its pom.xml has a Java client of each protocol. */
const JARS_DIR = 'test/jms/matrix/java'

const MAIN = fileURLToPath(new URL('clients/main.js', import.meta.url))

interface Visit extends Plan {
  /** For the title: `in another container`. */
  readonly where: string
  /** Default: that of the test, which is the host of the containers. */
  readonly network?: Command
}

/** @param ports in place of the usual ones */
export function addressesAt(host: string, ports: Partial<typeof USUAL_PORTS> = {}): Addresses {
  const entries = Object.entries({ ...USUAL_PORTS, ...ports }).map(([name, port]) => [
    name,
    `${host}:${port}`,
  ])
  return Object.fromEntries(entries)
}

/** Downloads the jars of clients/JavaClients.java, unless they are there. @returns their class path */
export function javaClientJars(): Promise<string> {
  return downloadJars(join(process.cwd(), JARS_DIR))
}

/** A client of each protocol sends and receives at each place. Their groups keep a backlog, so `doctor` fails afterwards. */
export async function checkProtocols({ isShort, lab, site }: Scene, ...visits: Visit[]): Promise<void> {
  // Java looks up the name of its machine
  site.name(hostname(), HUB.host)
  for (const [index, { network = [], where, ...plan }] of visits.entries())
    await lab.check(`serves each protocol ${where}`, async () => {
      const { addresses, ca, user } = plan
      const create = ['topic', 'create', CLIENTS_TOPIC, '--queues', '1']
      if (index === 0)
        await untilSuccess(
          () => ternmq({ namesrv: addresses.namesrv, ca, user }, create, network),
          'topic create',
        )
      await run([...network, process.execPath, MAIN, JSON.stringify(plan)], {
        env: ca ? { NODE_EXTRA_CA_CERTS: ca } : {},
      })
      if (!isShort) await runJava(plan, network, lab.newDir('java'))
      return `Kafka at ${plan.kafkaBrokers.join(' ')}${ca ? '; with TLS' : ''}${user ? '; none without a user' : ''}`
    })
}

async function runJava({ addresses, ca, user }: Plan, network: Command, home: string): Promise<void> {
  const java = ['java', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', `-Duser.home=${home}`]
  if (ca) {
    const [store, password] = [join(home, 'trusted.p12'), 'not secret']
    await run([
      'keytool',
      '-importcert',
      '-noprompt',
      '-file',
      ca,
      '-keystore',
      store,
      '-storepass',
      password,
    ])
    java.push(`-Djavax.net.ssl.trustStore=${store}`, `-Djavax.net.ssl.trustStorePassword=${password}`)
  }
  const program = ['-cp', await javaClientJars(), 'test/deploy/clients/JavaClients.java']
  const args = [
    addresses.openwire,
    addresses.grpc,
    CLIENTS_TOPIC,
    ...(user ? [user.accessKey, user.secretKey] : []),
  ]
  await untilSuccess(() => resultOf([...network, ...java, ...program, ...args]), 'JavaClients')
}
