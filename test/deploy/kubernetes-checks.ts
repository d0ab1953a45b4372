import assert from 'node:assert/strict'
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { render } from './chart.ts'
import { Cluster } from './cluster.ts'
import { MANIFESTS } from './manifests.ts'
import { stdoutOf, until } from './programs.ts'
import { addressesAt, checkProtocols } from './protocol-checks.ts'
import type { Scene } from './scene.ts'
import {
  type Access,
  addGroup,
  assertNeedsUser,
  createTopic,
  sendByGrpc,
  Traffic,
  ternmq,
  untilSuccess,
  variablesOf,
} from './traffic.ts'

/** deploy/kubernetes/ternmq.yaml */
export async function checkKubernetes(scene: Scene): Promise<void> {
  const { lab } = scene
  const cluster = new Cluster(scene, join(scene.packageDir, MANIFESTS))
  await cluster.apply()
  const host = cluster.manifests.forClients.metadata.name
  const access = { namesrv: `${host}:9876`, user: cluster.root }
  await lab.check('waits for names that do not resolve yet', async () => {
    for (const pod of cluster.pods) {
      await until(() => pod.passes('startupProbe'), `the start of ${pod.dnsName}`)
      await until(() => pod.passes('livenessProbe'), `the liveness of ${pod.dnsName}`)
      assert.equal(await pod.passes('readinessProbe'), false)
    }
    const { status } = await cluster.pod(0).container.exec((await scene.image()).healthCheck)
    assert.equal(status, 1, 'the health check of the image without a leader')
    await cluster.untilReady(...cluster.pods)
    return '3 pods are alive and not ready, and then ready'
  })
  await lab.check('serves only users', async () => {
    await checkDoctor(cluster, access)
    await assertNeedsUser(() => ternmq({ namesrv: access.namesrv }, ['topic', 'list']))
    return 'doctor passes as root, in a pod and through the service'
  })
  await lab.check('gets a second broker group', async () => {
    await addGroup((words) => ternmq(access, words))
    await createTopic(access)
    await checkDoctor(cluster, access, 6)
    return 'doctor passes with 6 brokers'
  })
  await lab.check('loses nothing in a rolling restart', async () => {
    const traffic = new Traffic(lab, access)
    for (const index of [...cluster.pods.keys()].reverse()) {
      await traffic.continues()
      await cluster.restart(index)
    }
    const figures = await traffic.verify()
    if (!scene.isShort) await checkDoctor(cluster, access, 6)
    const addresses = cluster.pods.map(({ place }) => `${place.address}:8081`)
    await sendByGrpc({ host, port: 8081 }, access.user, addresses)
    for (const claim of cluster.claims)
      assert.equal(
        statSync(join(claim, 'data/store/auth/secret.key')).mode & 0o777,
        0o600,
        'mode of secret.key',
      )
    return `${figures}; gRPC has the new addresses; fsGroup has left the files private`
  })
  await checkProtocols(scene, {
    ...{ where: 'in the cluster', addresses: addressesAt(host), user: access.user },
    kafkaBrokers: cluster.pods.flatMap(({ dnsName }) => [`${dnsName}:9092`, `${dnsName}:9093`]),
  })
  if (scene.isShort) return
  await lab.check('replaces a volume, and the next pod may stop when that one is ready', async () => {
    const traffic = new Traffic(lab, access)
    await traffic.continues()
    delete cluster.claims[1]
    await cluster.restart(1)
    const members = stdoutOf(await ternmq(access, ['broker', 'replication']), 'broker replication')
    assert.equal(members.match(/\b(LEADER|FOLLOWER)\b/g)?.length, 6, members)
    await cluster.delete(0)
    return traffic.verify()
  })
}

/** Releases of the chart with external access. */
export async function checkReleases(scene: Scene): Promise<void> {
  const nodePorts = {
    namesrv: 30_176,
    grpc: 30_181,
    kafka: 30_192,
    amqp: 30_172,
    amqpManagement: 30_173,
    mqtt: 30_183,
    openwire: 30_116,
    stomp: 30_113,
  }
  const cases = [
    {
      type: 'NodePort',
      host: 'node.example',
      addresses: addressesAt('node.example', nodePorts),
      kafkaOf: (index: number) => `node.example:30${index}92`,
    },
    {
      type: 'LoadBalancer',
      host: 'mq-{index}.example',
      addresses: addressesAt('mq-1.example'),
      kafkaOf: (index: number) => `mq-${index}.example:9092`,
    },
  ]
  for (const { addresses, host, kafkaOf, type } of scene.isShort ? cases.slice(0, 1) : cases) {
    const cluster = new Cluster(scene, await render(scene, 'mq', { external: { enabled: true, type, host } }))
    await cluster.apply()
    await cluster.expose(host)
    await cluster.untilReady(...cluster.pods)
    const { pods, root: user } = cluster
    if (!scene.isShort)
      await scene.lab.check(`passes doctor with a ${type}`, async () => {
        const inner = cluster.manifests.forClients.spec.ports.find(({ port }) => port === 9876)
        assert.equal(inner?.targetPort, 'namesrv-direct')
        await checkDoctor(cluster, { namesrv: addresses.namesrv, user })
        return 'outside, and in a pod'
      })
    await checkProtocols(
      scene,
      { where: `through a ${type}`, user, addresses, kafkaBrokers: [...pods.keys()].map(kafkaOf) },
      {
        where: `in a cluster with a ${type}`,
        user,
        addresses: addressesAt('mq'),
        kafkaBrokers: pods.map(({ dnsName }) => `${dnsName}:19092`),
      },
    )
    await scene.lab.cleanUp()
  }
}

async function checkDoctor(cluster: Cluster, access: Access, brokers = 3): Promise<void> {
  await untilSuccess(() => ternmq(access, ['doctor', '--expect', String(brokers)]), 'doctor')
  await untilSuccess(
    () => cluster.pod(0).container.exec(['ternmq', 'doctor'], variablesOf(access.user)),
    'doctor in a pod',
  )
}
