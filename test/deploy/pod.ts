import assert from 'node:assert/strict'
import { chmodSync, chownSync, copyFileSync, mkdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { Container } from './container.ts'
import { runImage } from './engine.ts'
import { type ContainerSpec, type Manifests, type PodSpec, type Probe, portOf } from './manifests.ts'
import { assertKnownKeys, run, until, type Variables } from './programs.ts'
import type { Scene } from './scene.ts'
import type { Place } from './site.ts'

const NAMESPACE = 'shop'

const CONTAINER_KEYS = [
  ...[
    'command',
    'args',
    'env',
    'ports',
    'startupProbe',
    'livenessProbe',
    'readinessProbe',
    'securityContext',
    'volumeMounts',
  ],
  // only the schema checks these
  ...['name', 'image', 'resources'],
]

export interface PodOptions {
  readonly manifests: Manifests
  readonly index: number
  /** Has a folder for each of its volume claims. */
  readonly claims: string
  /** Folders of the secrets by name, with a file for each key. */
  readonly secrets: Readonly<Record<string, string>>
}

/** A pod of the StatefulSet, started as a kubelet does. Each has a new address. */
export class Pod {
  /** Its name in DNS. */
  readonly dnsName: string
  readonly container: Container
  /** The containers besides the broker. */
  readonly others: readonly Container[]
  readonly place: Place
  readonly #spec: PodSpec

  private constructor(parts: {
    dnsName: string
    containers: readonly Container[]
    place: Place
    spec: PodSpec
  }) {
    this.dnsName = parts.dnsName
    this.container = parts.containers[0] ?? assert.fail('the pod has no container')
    this.others = parts.containers.slice(1)
    this.place = parts.place
    this.#spec = parts.spec
  }

  static async start(scene: Scene, options: PodOptions): Promise<Pod> {
    const { metadata, spec: set } = options.manifests.statefulSet
    const { spec } = set.template
    assert.equal(spec.enableServiceLinks, false, 'the pod would get variables that begin with TERNMQ_')
    const hostName = `${metadata.name}-${options.index}`
    const dnsName = `${hostName}.${set.serviceName}.${NAMESPACE}.svc.cluster.local`
    const place = await scene.site.add([dnsName, hostName])
    const fields = {
      'metadata.name': hostName,
      'metadata.namespace': NAMESPACE,
      "metadata.labels['apps.kubernetes.io/pod-index']": String(options.index),
    }
    const { fsGroup, runAsGroup, runAsUser } = spec.securityContext
    const [image, sources] = [await scene.image(), await volumesOf(scene, options)]
    const containers = spec.containers.map((own) => {
      assertKnownKeys(own, CONTAINER_KEYS, 'the container')
      assert.equal(own.securityContext.readOnlyRootFilesystem, true)
      const env = environmentOf(own, fields)
      const mounts = own.volumeMounts.map(({ mountPath: target, name, readOnly: isReadOnly = false }) => ({
        ...{ target, isReadOnly },
        source: sources.get(name) ?? assert.fail(`there is no volume ${name}`),
      }))
      return runImage(scene.lab, image, {
        ...{ hostName, network: place.network, user: { uid: runAsUser, gids: [runAsGroup, fsGroup] } },
        // a leader that stops would wait for its clients for up to 31 s
        env: scene.isShort ? { ...env, TERNMQ_RAFT_LINGER_MS: '1000' } : env,
        mounts: [...place.mounts, ...mounts],
        entrypoint: own.command,
        command: own.args.map((word) => expanded(word, env)),
      })
    })
    return new Pod({ dnsName, containers, place, spec })
  }

  /** Runs a probe once. */
  async passes(kind: 'startupProbe' | 'livenessProbe' | 'readinessProbe'): Promise<boolean> {
    this.container.assertRunning()
    const [own] = this.#spec.containers
    const { httpGet, timeoutSeconds }: Probe = own[kind]
    const url = `http://${this.place.address}:${portOf(own, httpGet.port)}${httpGet.path}`
    const ask = async (): Promise<boolean> => {
      const response = await fetch(url, { signal: AbortSignal.timeout(timeoutSeconds * 1000) })
      await response.arrayBuffer()
      return response.ok
    }
    // for a kubelet, too, an error is a failed probe
    return ask().catch(() => false)
  }

  async delete(signal: NodeJS.Signals): Promise<void> {
    for (const other of this.others) await other.signal(signal)
    await this.container.stop(signal, this.#spec.terminationGracePeriodSeconds * 1000)
    for (const other of this.others) await until(() => other.hasEnded, 'the end of all containers')
    await this.place.remove()
  }
}

function environmentOf({ env }: ContainerSpec, fields: Variables): Variables {
  const variables: Record<string, string> = {}
  for (const { name, value = '', valueFrom } of env) {
    const path = valueFrom?.fieldRef.fieldPath
    variables[name] = path ? (fields[path] ?? assert.fail(path)) : expanded(value, variables)
  }
  return variables
}

/** Kubernetes leaves a reference to an unknown or later variable as it is. */
function expanded(text: string, variables: Variables): string {
  return text.replace(/\$\((\w+)\)/g, (reference, name: string) => variables[name] ?? reference)
}

/** @returns the folder of each volume */
async function volumesOf(
  { lab }: Scene,
  { claims, manifests, secrets }: PodOptions,
): Promise<Map<string, string>> {
  const { template, volumeClaimTemplates } = manifests.statefulSet.spec
  const { securityContext, volumes } = template.spec
  const sources = new Map(volumeClaimTemplates.map(({ metadata: { name } }) => [name, join(claims, name)]))
  for (const claim of sources.values()) {
    mkdirSync(join(claim, 'lost+found'), { recursive: true, mode: 0o700 })
    await giveToGroup(claim, securityContext)
  }
  for (const { name, secret } of volumes) {
    const folder = lab.newDir(name)
    sources.set(name, folder)
    if (!secret) {
      await giveToGroup(folder, securityContext)
      continue
    }
    for (const { key, path } of secret.items) {
      copyFileSync(
        join(secrets[secret.secretName] ?? assert.fail(secret.secretName), key),
        join(folder, path),
      )
      chownSync(join(folder, path), 0, securityContext.fsGroup)
      chmodSync(join(folder, path), (secret.defaultMode ?? 0o644) | 0o440)
    }
  }
  return sources
}

/** What fsGroup does to a volume before each start. */
async function giveToGroup(
  folder: string,
  { fsGroup, fsGroupChangePolicy }: PodSpec['securityContext'],
): Promise<void> {
  const { gid, mode } = statSync(folder)
  if (fsGroupChangePolicy === 'OnRootMismatch' && gid === fsGroup && (mode & 0o2770) === 0o2770) return
  await run(['chgrp', '-hR', String(fsGroup), folder])
  await run(['chmod', '-R', 'ug+rwX', folder])
  await run(['find', folder, '-type', 'd', '-exec', 'chmod', 'g+s', '{}', '+'])
}
