import assert from 'node:assert/strict'
import { join } from 'node:path'
import { HUB } from '../faults/cluster/network.ts'
import { untilStarted } from './engine.ts'
import { type Manifests, portOf, readManifests } from './manifests.ts'
import { Pod } from './pod.ts'
import { run, until } from './programs.ts'
import type { Scene } from './scene.ts'
import { type Credentials, rootIn } from './traffic.ts'

/** The pods of the StatefulSet, with its services. */
export class Cluster {
  readonly pods: Pod[] = []
  readonly claims: string[] = []
  manifests: Manifests
  /** Has the keys of all Secrets. */
  readonly secretDir: string
  #scene: Scene
  readonly #ready = new Set<Pod>()
  #turn = 0

  /** @param file has the manifests */
  constructor(scene: Scene, file: string) {
    this.#scene = scene
    this.manifests = readManifests(file)
    this.secretDir = scene.lab.newDir('secret')
  }

  /** Lets later pods use other manifests, and the image of another package. */
  use(scene: Scene, file: string): void {
    this.#scene = scene
    this.manifests = readManifests(file)
  }

  get root(): Credentials {
    return rootIn(join(this.secretDir, 'secrets.conf'))
  }

  /** Does what the first lines of the manifests say. The names of the pods do not resolve yet. */
  async apply(): Promise<void> {
    const { packageDir, site } = this.#scene
    const { forClients, statefulSet } = this.manifests
    await run([process.execPath, join(packageDir, 'deploy/new-secrets.mjs'), 'secrets.conf'], {
      cwd: this.secretDir,
    })
    site.name(forClients.metadata.name, HUB.host)
    for (const { port, targetPort } of forClients.spec.ports)
      await site.forward({ host: HUB.host, port }, () => {
        const pod = [...this.#ready][this.#turn++ % this.#ready.size]
        return pod && { host: pod.place.address, port: this.#portOf(targetPort) }
      })
    for (let index = 0; index < statefulSet.spec.replicas; index++) {
      const pod = await this.create(index)
      if (statefulSet.spec.podManagementPolicy !== 'Parallel') await this.untilReady(pod)
    }
  }

  /**
   * Opens the Services for clients outside. Node ports are at the address of the test, and each load balancer gets its own.
   * @param host the name for them in DNS, with `{index}`
   */
  async expose(host: string): Promise<void> {
    const { lab, site } = this.#scene
    for (const [index, { spec }] of this.manifests.external.entries()) {
      const address = spec.type === 'NodePort' ? HUB.host : HUB.host.replace(/\d+$/, String(240 + index))
      if (address !== HUB.host) {
        await run(['ip', 'address', 'add', `${address}/32`, 'dev', HUB.device])
        lab.cleanup.after(() => run(['ip', 'address', 'delete', `${address}/32`, 'dev', HUB.device]))
      }
      site.name(host.replace('{index}', String(index)), address)
      const name = spec.selector['statefulset.kubernetes.io/pod-name']
      for (const { nodePort, port, targetPort } of spec.ports)
        await site.forward({ host: address, port: nodePort ?? port }, () => {
          const pod = this.pods.find(({ container }) => container.options.hostName === name)
          return pod && { host: pod.place.address, port: this.#portOf(targetPort) }
        })
    }
  }

  /** Starts a pod, with a new volume if it has none. Until `untilReady`, DNS has the address of the one before it. */
  async create(index: number): Promise<Pod> {
    const claims = this.claims[index] ?? this.#scene.lab.newDir('claims')
    this.claims[index] = claims
    const secrets = { [this.manifests.statefulSet.metadata.name]: this.secretDir }
    const pod = await Pod.start(this.#scene, { manifests: this.manifests, index, claims, secrets })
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

  async restart(index: number): Promise<void> {
    await this.delete(index)
    const pod = await this.create(index)
    await untilStarted(pod.container)
    await this.untilReady(pod)
  }

  pod(index: number): Pod {
    return this.pods[index] ?? assert.fail(`there is no pod ${index}`)
  }

  #portOf(name: string): number {
    return portOf(this.manifests.statefulSet.spec.template.spec.containers[0], name)
  }
}
