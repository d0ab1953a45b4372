import assert from 'node:assert/strict'
import { mkdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { HUB } from '../faults/cluster/network.ts'
import { untilStarted } from './engine.ts'
import { MANIFESTS, type Manifests, readManifests } from './manifests.ts'
import { Pod } from './pod.ts'
import { run, until } from './programs.ts'
import type { Scene } from './scene.ts'
import {
  type Access,
  assertNeedsUser,
  createTopic,
  rootIn,
  sendByGrpc,
  Traffic,
  ternmq,
  untilSuccess,
  variablesOf,
} from './traffic.ts'

/** The pods of the StatefulSet, with its services. */
class Cluster {
  readonly pods: Pod[] = []
  readonly claims: string[] = []
  readonly manifests: Manifests
  /** Has the keys of the Secret. */
  readonly secretDir: string
  readonly #scene: Scene
  readonly #ready = new Set<Pod>()
  #turn = 0

  constructor(scene: Scene) {
    this.#scene = scene
    this.manifests = readManifests(join(scene.packageDir, MANIFESTS))
    this.secretDir = scene.lab.newDir('secret')
  }

  /** Does what the first lines of the manifests say. The names of the pods do not resolve yet. */
  async apply(): Promise<void> {
    const { packageDir, site } = this.#scene
    const { forClients, statefulSet } = this.manifests
    await run([process.execPath, join(packageDir, 'deploy/new-secrets.mjs'), 'secrets.conf'], {
      cwd: this.secretDir,
    })
    site.name(forClients.metadata.name, HUB.host)
    for (const { port } of forClients.spec.ports)
      await site.forward({ host: HUB.host, port }, () => {
        const pod = [...this.#ready][this.#turn++ % this.#ready.size]
        return pod && { host: pod.place.address, port }
      })
    for (let index = 0; index < statefulSet.spec.replicas; index++) {
      const pod = await this.create(index)
      if (statefulSet.spec.podManagementPolicy !== 'Parallel') await this.untilReady(pod)
    }
  }

  /** Starts a pod, with a new volume if it has none. Until `untilReady`, DNS has the address of the one before it. */
  async create(index: number): Promise<Pod> {
    const claim = this.claims[index] ?? this.#scene.lab.newDir('claim')
    if (this.claims[index] === undefined) mkdirSync(join(claim, 'lost+found'), 0o700)
    this.claims[index] = claim
    const secrets = { ternmq: this.secretDir }
    const pod = await Pod.start(this.#scene, { manifests: this.manifests, index, claim, secrets })
    this.pods[index] = pod
    return pod
  }

  /** Lets DNS have the addresses of some pods, when the headless service would, and waits until they are ready. */
  async untilReady(...pods: Pod[]): Promise<void> {
    const publish = (pod: Pod): void => this.#scene.site.name(pod.dnsName, pod.place.address)
    if (this.manifests.headless.spec.publishNotReadyAddresses) pods.forEach(publish)
    for (const pod of pods) {
      await until(() => pod.passes('readinessProbe'), `the readiness of ${pod.dnsName}`)
      publish(pod)
      this.#ready.add(pod)
    }
  }

  async delete(index: number): Promise<void> {
    const pod = this.pod(index)
    this.#ready.delete(pod)
    await pod.delete((await this.#scene.image()).stopSignal)
  }

  pod(index: number): Pod {
    return this.pods[index] ?? assert.fail(`there is no pod ${index}`)
  }
}

/** deploy/kubernetes/ternmq.yaml */
export async function checkKubernetes(scene: Scene): Promise<void> {
  const { lab } = scene
  const cluster = new Cluster(scene)
  await cluster.apply()
  const host = cluster.manifests.forClients.metadata.name
  const access = { namesrv: `${host}:9876`, user: rootIn(join(cluster.secretDir, 'secrets.conf')) }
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
    await createTopic(access)
    return 'doctor passes as root, in a pod and through the service'
  })
  await lab.check('loses nothing in a rolling restart', async () => {
    const traffic = new Traffic(lab, access)
    for (const index of [...cluster.pods.keys()].reverse()) {
      await traffic.continues()
      await restart(cluster, index)
    }
    const figures = await traffic.verify()
    if (!scene.isShort) await checkDoctor(cluster, access)
    const addresses = cluster.pods.map(({ place }) => `${place.address}:8081`)
    await sendByGrpc({ host, port: 8081 }, access.user, addresses)
    for (const claim of cluster.claims)
      assert.equal(statSync(join(claim, 'store/auth/secret.key')).mode & 0o777, 0o600, 'mode of secret.key')
    return `${figures}; gRPC has the new addresses; fsGroup has left the files private`
  })
  if (scene.isShort) return
  await lab.check('replaces a volume, and the next pod may stop when that one is ready', async () => {
    const traffic = new Traffic(lab, access)
    await traffic.continues()
    delete cluster.claims[1]
    await restart(cluster, 1)
    await cluster.delete(0)
    return traffic.verify()
  })
}

async function restart(cluster: Cluster, index: number): Promise<void> {
  await cluster.delete(index)
  const pod = await cluster.create(index)
  await untilStarted(pod.container)
  await cluster.untilReady(pod)
}

async function checkDoctor(cluster: Cluster, access: Access): Promise<void> {
  await untilSuccess(() => ternmq(access, ['doctor', '--expect', '3']), 'doctor')
  await untilSuccess(
    () => cluster.pod(0).container.exec(['ternmq', 'doctor'], variablesOf(access.user)),
    'doctor in a pod',
  )
}
