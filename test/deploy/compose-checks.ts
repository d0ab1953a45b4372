import assert from 'node:assert/strict'
import { readFileSync, statSync } from 'node:fs'
import { HUB } from '../faults/cluster/network.ts'
import type { Addresses, Plan } from './clients/exchange.ts'
import { ComposeProject } from './compose-project.ts'
import { runImage } from './engine.ts'
import { eventually, type Variables } from './programs.ts'
import { addressesAt, checkProtocols } from './protocol-checks.ts'
import type { Scene } from './scene.ts'
import {
  type Access,
  assertNeedsUser,
  createTopic,
  leaderOf,
  rootIn,
  sendByGrpc,
  sendByGrpcAt,
  TOPIC,
  Traffic,
  ternmq,
  untilSuccess,
  variablesOf,
} from './traffic.ts'

export const MEMBERS = [0, 1, 2]

/** Published ports that differ from those in the containers. The test has a network of its own. */
function portsOf(index: number, suffix: string): Variables {
  const names = [
    'MQ_NAMESRV_PORT',
    'MQ_BROKER_PORT',
    'MQ_GRPC_PORT',
    'MQ_HTTP_PORT',
    'MQ_KAFKA_PORT',
    'MQ_AMQP_PORT',
    'MQ_AMQP_MANAGEMENT_PORT',
    'MQ_MQTT_PORT',
    'MQ_OPENWIRE_PORT',
    'MQ_STOMP_PORT',
  ]
  return Object.fromEntries(names.map((name, kind) => [name + suffix, String(22_000 + 100 * kind + index)]))
}

/** The addresses that follow from `portsOf`. */
function publishedAt(host: string, index: number): Addresses {
  const kinds = { namesrv: 0, grpc: 2, kafka: 4, amqp: 5, amqpManagement: 6, mqtt: 7, openwire: 8, stomp: 9 }
  const ports = Object.entries(kinds).map(([name, kind]) => [name, 22_000 + 100 * kind + index])
  return addressesAt(host, Object.fromEntries(ports))
}

const DIRECT_PORTS = { namesrv: 9877, kafka: 19_092 }
const ONE_PORTS = portsOf(0, '')
const GROUP_PORTS: Variables = Object.assign({}, ...MEMBERS.map((index) => portsOf(index, `_${index}`)))

/** deploy/compose/compose.yaml as on a laptop. */
export async function checkOneBroker(scene: Scene): Promise<void> {
  const { lab } = scene
  const project = await ComposeProject.up(scene, 'compose.yaml', ONE_PORTS)
  const access = { namesrv: '127.0.0.1:22000' }
  await lab.check('is closed to other machines', () => assertClosed(scene, project, 22_000))
  await lab.check('serves clients at other ports than its own', async () => {
    await untilSuccess(() => ternmq(access, ['message', 'send', TOPIC, 'hello']), 'a send to a new topic')
    await sendByGrpc({ host: '127.0.0.1', port: 22_200 }, undefined, ['127.0.0.1:22200'])
    await checkDoctor(project, 'broker', access)
    await eventually(async () => {
      const summary = await fetch('http://127.0.0.1:22300/api/v1/topic/summary')
      assert.match(await summary.text(), new RegExp(`"${TOPIC}"`))
    })
    return 'remoting, gRPC, API, and doctor inside and outside'
  })
  await checkNeighbour(scene, ['broker'])
  await checkBothSides(
    scene,
    { addresses: publishedAt('127.0.0.1', 0), kafkaBrokers: ['127.0.0.1:22400'] },
    'broker',
    ['broker:19092'],
  )
  await lab.check('keeps messages and secrets over a restart', async () => {
    const secrets = readFileSync(project.secretsFile, 'utf8')
    assert.equal(statSync(project.secretsFile).mode & 0o777, 0o600)
    const traffic = new Traffic(lab, access)
    await traffic.continues()
    await project.stop()
    await project.start()
    assert.equal(readFileSync(project.secretsFile, 'utf8'), secrets)
    return traffic.verify()
  })
  await checkOfficialClient(scene, access)
}

/** deploy/compose/shards.yaml as on a laptop. */
export async function checkShards(scene: Scene): Promise<void> {
  const project = await ComposeProject.up(scene, 'shards.yaml', {})
  await scene.lab.check('is closed to other machines', () => assertClosed(scene, project, 9876))
  await scene.lab.check('passes doctor', async () => {
    await checkDoctor(project, 'broker', { namesrv: '127.0.0.1:9876' })
    return 'inside and outside'
  })
  const outside = { addresses: addressesAt('127.0.0.1'), kafkaBrokers: ['127.0.0.1:9092', '127.0.0.1:9093'] }
  await checkBothSides(scene, outside, 'broker', ['broker:19092', 'broker:19093'])
}

/** deploy/compose/group.yaml as on a laptop. */
export async function checkGroup(scene: Scene): Promise<void> {
  const { lab } = scene
  const project = await ComposeProject.up(scene, 'group.yaml', GROUP_PORTS)
  const access = { namesrv: MEMBERS.map((index) => `127.0.0.1:${22_000 + index}`).join(';') }
  const grpcAddresses = MEMBERS.map((index) => `127.0.0.1:${22_200 + index}`)
  await lab.check('is closed to other machines', () => assertClosed(scene, project, 22_000))
  await lab.check('serves clients at other ports than its own', async () => {
    await checkDoctor(project, 'n1', access)
    await createTopic(access)
    await sendByGrpc({ host: '127.0.0.1', port: 22_201 }, undefined, grpcAddresses)
    return 'gRPC at 3 members, and doctor inside and outside'
  })
  await checkNeighbour(scene, ['n0', 'n1', 'n2'])
  await lab.check('loses nothing when its leader is killed', async () => {
    const traffic = new Traffic(lab, access)
    await traffic.continues()
    const leader = await leaderOf(access)
    await project.kill(leader)
    await traffic.continues()
    // A follower looks up its leader for each new connection, while DNS does not respond for the killed one.
    const others = MEMBERS.filter((index) => `n${index}` !== leader)
    for (let round = 0; round < (scene.isShort ? 2 : 20); round++) {
      for (const index of others) {
        const send = (): Promise<void> => sendByGrpcAt({ host: '127.0.0.1', port: 22_200 + index }, undefined)
        // only the whole test demands that no election comes between
        await (scene.isShort ? eventually(send) : send())
      }
      await traffic.continues()
    }
    const figures = await traffic.verify()
    await project.start()
    await checkDoctor(project, leader, access)
    return `${figures}; ${leader} is back with another address`
  })
  // at two members, so that one is a follower
  const kafkaBrokers = MEMBERS.map((index) => `127.0.0.1:${22_400 + index}`)
  await checkBothSides(
    scene,
    { addresses: publishedAt('127.0.0.1', 1), kafkaBrokers },
    'n2',
    MEMBERS.map((index) => `n${index}:19092`),
  )
  await checkOfficialClient(scene, access)
  await lab.check('stops cleanly', async () => {
    await project.stop()
    return '3 members with exit code 0'
  })
}

/** Both files with MQ_BIND and MQ_HOST. */
export async function checkWithUsers(scene: Scene): Promise<void> {
  const { lab, site } = scene
  const cases = [
    {
      file: 'compose.yaml',
      service: 'broker',
      env: { ...ONE_PORTS, MQ_BIND: '0.0.0.0', MQ_HOST: 'mq' },
      grpc: ['mq:22200'],
      kafkaBrokers: ['mq:22400'],
    },
    {
      file: 'group.yaml',
      service: 'n0',
      env: { ...GROUP_PORTS, MQ_BIND: HUB.host },
      grpc: MEMBERS.map((index) => `${HUB.host}:${22_200 + index}`),
      kafkaBrokers: MEMBERS.map((index) => `${HUB.host}:${22_400 + index}`),
    },
  ]
  const passwords = new Set<string>()
  for (const { env, file, grpc, kafkaBrokers, service } of scene.isShort ? cases.slice(0, 1) : cases) {
    site.name('mq', HUB.host)
    const project = await ComposeProject.up(scene, file, env)
    const { network } = await site.add(['other-machine'])
    const access = { namesrv: `${HUB.host}:22000`, user: rootIn(project.secretsFile) }
    await lab.check(`${file} requires a user when other machines reach it`, async () => {
      await untilSuccess(() => ternmq(access, ['doctor'], network), 'doctor on another machine')
      await assertNeedsUser(() =>
        ternmq({ namesrv: access.namesrv }, ['message', 'send', TOPIC, 'hello'], network),
      )
      await createTopic(access)
      await sendByGrpc({ host: HUB.host, port: 22_200 }, access.user, grpc)
      assert.ok(!project.container(service).log.includes(access.user.secretKey), 'the log has the password')
      assert.ok(!passwords.has(access.user.secretKey), 'two projects have the same password')
      passwords.add(access.user.secretKey)
      return `doctor passes as root; gRPC at ${grpc.join(' ')}`
    })
    await checkProtocols(scene, {
      where: `of ${file} on another machine`,
      network,
      addresses: publishedAt(HUB.host, 0),
      kafkaBrokers,
      user: access.user,
    })
    await lab.cleanUp()
  }
}

/** Clients on the host use the published ports, and those in another container the name of a service. */
async function checkBothSides(
  scene: Scene,
  onHost: Plan,
  service: string,
  kafkaBrokers: readonly string[],
): Promise<void> {
  const { network } = await scene.site.add(['application'])
  await checkProtocols(
    scene,
    { where: 'on the host', ...onHost },
    { where: 'in another container', network, addresses: addressesAt(service, DIRECT_PORTS), kafkaBrokers },
  )
}

async function assertClosed({ site }: Scene, { services }: ComposeProject, port: number): Promise<string> {
  const ports = Object.values(services).flatMap((service) => service.ports ?? [])
  assert.deepEqual([...new Set(ports.map(({ host_ip }) => host_ip))], ['127.0.0.1'])
  const { network } = await site.add(['other-machine'])
  assert.match(
    (await ternmq({ namesrv: `${HUB.host}:${port}` }, ['topic', 'list'], network)).output,
    /refused/i,
  )
  return `${ports.length} ports on 127.0.0.1`
}

async function checkDoctor(project: ComposeProject, service: string, access: Access): Promise<void> {
  await untilSuccess(() => ternmq(access, ['doctor']), 'doctor outside')
  const container = project.container(service)
  await untilSuccess(
    () => container.exec(['ternmq', 'doctor'], variablesOf(access.user)),
    `doctor in ${service}`,
  )
}

/** An application in another container cannot reach the ports that are published on loopback. */
function checkNeighbour(scene: Scene, services: readonly string[]): Promise<void> {
  return scene.lab.check('serves a client in another container', async () => {
    const namesrv = services.map((name) => `${name}:9877`).join(';')
    const place = await scene.site.add(['application'])
    await eventually(async () => {
      const client = runImage(scene.lab, await scene.image(), {
        ...place,
        hostName: 'application',
        command: ['-n', namesrv, 'message', 'send', TOPIC, 'hello'],
      })
      assert.equal(await client.ended, 0, client.log)
    })
    return `sent by ${namesrv}`
  })
}

/** RocketMQ's client for Java sends and receives. */
async function checkOfficialClient({ isShort, lab }: Scene, { namesrv }: Access): Promise<void> {
  if (isShort) return
  await lab.check("serves RocketMQ's client for Java", async () => {
    const { OfficialClient } = await import('../faults/cluster/official-client.ts')
    const topic = 'of-java'
    await createTopic({ namesrv }, topic)
    const client = await OfficialClient.start(lab, { language: 'java', mode: 'default', namesrv, topic })
    const sequences = Array.from({ length: 20 }, (_, index) => index)
    for (const sequence of sequences) {
      const outcome = await client.send({ sequence, body: Buffer.from(`message ${sequence} of Java`) })
      assert.ok(!('failure' in outcome), JSON.stringify(outcome))
    }
    await client.untilReceived(sequences)
    await client.stop()
    return `${sequences.length} sent and received`
  })
}
