// Compose and the chart must give the cluster of docs/start/three-machines.md.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { appendFileSync, copyFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { HUB } from '../faults/cluster/network.ts'
import { render } from './chart.ts'
import { Cluster } from './cluster.ts'
import { MEMBERS } from './compose-checks.ts'
import { ComposeProject } from './compose-project.ts'
import type { Container } from './container.ts'
import { eventually, run, stdoutOf } from './programs.ts'
import { addressesAt, checkProtocols } from './protocol-checks.ts'
import type { Scene } from './scene.ts'
import {
  type Access,
  addGroup,
  createTopic,
  rootIn,
  TOPIC,
  Traffic,
  ternmq,
  untilSuccess,
  variablesOf,
} from './traffic.ts'

const WEBHOOK = { host: HUB.host, port: 8065 }
const WEBHOOK_URL = `http://${WEBHOOK.host}:${WEBHOOK.port}/hooks/test`

const BACKUP_SECONDS = 15

interface Running {
  readonly access: Access
  /** The container of a broker. */
  readonly inside: Container
  /** The folder of the backups of each member. */
  readonly backups: readonly string[]
}

/** group.yaml with users, alerts and its three additions. */
export async function checkComposeCluster(scene: Scene): Promise<void> {
  const tls = await newCertificate(scene, [HUB.host, 'n0', 'n1', 'n2'])
  await run(['chown', '-R', '10001', tls])
  const project = await ComposeProject.up(
    scene,
    'group.yaml group-tls.yaml group-backup.yaml group-second.yaml',
    {
      ...{ MQ_BIND: HUB.host, MQ_TLS: tls, MQ_BACKUP_SECONDS: String(BACKUP_SECONDS) },
      TERNMQ_ALERT_WEBHOOK_URL: WEBHOOK_URL,
    },
  )
  const login = { user: rootIn(project.secretsFile), ca: join(tls, 'ca.pem') }
  await checkCluster(scene, {
    access: { ...login, namesrv: [9876, 9886, 9896].map((port) => `${HUB.host}:${port}`).join(';') },
    inside: project.container('n1'),
    backups: MEMBERS.map((index) => join(project.volume('backups'), `n${index}`)),
  })
  await checkProtocols(
    scene,
    {
      ...{ where: 'on the host', ...login, addresses: addressesAt(HUB.host) },
      kafkaBrokers: MEMBERS.flatMap((index) => [9092, 9192].map((port) => `${HUB.host}:${port + index}`)),
    },
    {
      ...{
        where: 'in another container',
        ...login,
        network: (await scene.site.add(['application'])).network,
      },
      addresses: addressesAt('n2', { namesrv: 9877, kafka: 19_092 }),
      kafkaBrokers: MEMBERS.flatMap((index) => [`n${index}:19092`, `n${index}:19093`]),
    },
  )
}

/** A release with TLS, backups, alerts, and node ports for two broker groups. */
export async function checkHelmCluster(scene: Scene): Promise<void> {
  const host = 'node.example'
  const values = {
    tls: { secretName: 'mq', enforced: true },
    external: { enabled: true, type: 'NodePort', host, brokerGroups: 2 },
    storage: { backupSize: '1Gi' },
    backup: { target: '/backups', everySeconds: BACKUP_SECONDS },
  }
  const cluster = new Cluster(scene, await render(scene, 'mq', values))
  const names = MEMBERS.map((index) => `mq-${index}.mq-members.shop.svc.cluster.local`)
  const tls = await newCertificate(scene, [host, 'mq', ...names])
  for (const [key, file] of Object.entries({
    'tls.crt': 'server.pem',
    'tls.key': 'server.key',
    'ca.crt': 'ca.pem',
  }))
    copyFileSync(join(tls, file), join(cluster.secretDir, key))
  const secrets = join(cluster.secretDir, 'secrets.conf')
  await run([process.execPath, join(scene.packageDir, 'deploy/new-secrets.mjs'), secrets])
  appendFileSync(secrets, `alertWebhookUrl=${WEBHOOK_URL}\n`)
  await cluster.apply()
  await cluster.expose(host)
  await cluster.untilReady(...cluster.pods)
  const login = { user: cluster.root, ca: join(tls, 'ca.pem') }
  await checkCluster(scene, {
    access: { ...login, namesrv: MEMBERS.map((index) => `${host}:30${index}76`).join(';') },
    inside: cluster.pod(0).container,
    backups: cluster.claims.map((claims, index) => join(claims, `backups/mq-${index}`)),
  })
  const ports = { namesrv: 30_176, grpc: 30_181, kafka: 30_192, amqp: 30_172, amqpManagement: 30_173 }
  await checkProtocols(
    scene,
    {
      ...{ where: 'through node ports', ...login },
      addresses: addressesAt(host, { ...ports, mqtt: 30_183, openwire: 30_116, stomp: 30_113 }),
      kafkaBrokers: MEMBERS.flatMap((index) => [`${host}:30${index}92`, `${host}:30${index}93`]),
    },
    {
      ...{ where: 'in the cluster', ...login, addresses: addressesAt('mq') },
      kafkaBrokers: names.flatMap((name) => [`${name}:19092`, `${name}:19093`]),
    },
  )
  await scene.lab.check('stops both containers of a pod', () => cluster.delete(2).then(() => ''))
}

async function checkCluster({ lab }: Scene, { access, backups, inside }: Running): Promise<void> {
  await lab.check('gets a second broker group, and accepts only TLS', async () => {
    await addGroup((words) => inside.exec(['ternmq', ...words], variablesOf(access.user)))
    const doctor = ['doctor', '--expect', '6']
    await untilSuccess(() => ternmq(access, doctor), 'doctor outside')
    await untilSuccess(() => inside.exec(['ternmq', ...doctor], variablesOf(access.user)), 'doctor inside')
    const plain = await ternmq({ ...access, ca: undefined }, ['topic', 'list'])
    assert.equal(plain.status, 1, plain.output)
    return 'doctor passes inside and outside, with 6 brokers'
  })
  await lab.check('sends the alerts of each broker', async () => {
    let received = ''
    const webhook = createServer(async (request, response) => {
      const body = await text(request)
      received += body
      response.end()
    })
    await once(webhook.listen(WEBHOOK), 'listening')
    lab.cleanup.after(() => void webhook.close())
    await untilSuccess(() => ternmq(access, ['broker', 'test-alert']), 'test-alert')
    assert.equal(new Set(received.match(/test alert from [\w.:]+/g)).size, 6, received)
    return ''
  })
  await lab.check('backs up both broker groups at each member', async () => {
    await createTopic(access)
    const figures = await new Traffic(lab, access).verify()
    for (const folder of backups)
      await eventually(async () => {
        const store = join(lab.newDir('restored'), 'store')
        stdoutOf(await ternmq(access, ['restore', folder, '--store-path-root-dir', store]), 'restore')
        for (const each of [store, join(store, 'shard-1')]) {
          const dump = stdoutOf(await ternmq(access, ['store', 'dump', each, '--topic', TOPIC]), 'store dump')
          assert.match(dump, /message \d/)
        }
      })
    return `${figures}; 3 backups are restored`
  })
}

/** @returns the folder of `tls create` */
async function newCertificate({ lab }: Scene, hosts: readonly string[]): Promise<string> {
  const folder = join(lab.newDir('certificate'), 'tls')
  stdoutOf(
    await ternmq({ namesrv: 'mq:9876' }, ['tls', 'create', folder, '--host', hosts.join()]),
    'tls create',
  )
  return folder
}
