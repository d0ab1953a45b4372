import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { parseAllDocuments } from 'yaml'

export const MANIFESTS = 'deploy/kubernetes/ternmq.yaml'

type Labels = Readonly<Record<string, string>>

interface Resource<Kind extends string, Spec> {
  readonly kind: Kind
  readonly metadata: { readonly name: string }
  readonly spec: Spec
}

export interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string }
  readonly timeoutSeconds: number
}

export interface ContainerSpec {
  readonly command?: readonly string[]
  readonly args: readonly string[]
  readonly env: readonly {
    readonly name: string
    readonly value?: string
    readonly valueFrom?: { readonly fieldRef: { readonly fieldPath: string } }
  }[]
  readonly envFrom?: readonly object[]
  readonly ports: readonly { readonly name: string; readonly containerPort: number }[]
  readonly startupProbe: Probe
  readonly livenessProbe: Probe
  readonly readinessProbe: Probe
  readonly securityContext: { readonly readOnlyRootFilesystem?: boolean }
  readonly volumeMounts: readonly {
    readonly name: string
    readonly mountPath: string
    readonly readOnly?: boolean
  }[]
}

export interface PodSpec {
  readonly containers: readonly [ContainerSpec, ...ContainerSpec[]]
  readonly terminationGracePeriodSeconds: number
  readonly enableServiceLinks?: boolean
  readonly securityContext: {
    readonly runAsUser: number
    readonly runAsGroup: number
    readonly fsGroup: number
    readonly fsGroupChangePolicy?: string
  }
  readonly volumes: readonly {
    readonly name: string
    /** Without it, the volume is an empty folder. */
    readonly secret?: {
      readonly secretName: string
      readonly defaultMode?: number
      readonly items: readonly { readonly key: string; readonly path: string }[]
    }
  }[]
}

export type StatefulSet = Resource<
  'StatefulSet',
  {
    readonly serviceName: string
    readonly replicas: number
    readonly podManagementPolicy?: string
    readonly template: { readonly metadata: { readonly labels: Labels }; readonly spec: PodSpec }
    readonly volumeClaimTemplates: readonly { readonly metadata: { readonly name: string } }[]
  }
>

export type Service = Resource<
  'Service',
  {
    readonly type?: string
    readonly clusterIP?: string
    readonly publishNotReadyAddresses?: boolean
    readonly selector: Labels
    readonly ports: readonly {
      readonly port: number
      readonly targetPort: string
      readonly nodePort?: number
    }[]
  }
>

type Budget = Resource<
  'PodDisruptionBudget',
  { readonly maxUnavailable: number; readonly selector: { readonly matchLabels: Labels } }
>

export interface Manifests {
  readonly statefulSet: StatefulSet
  /** The service for the names of the pods. */
  readonly headless: Service
  readonly forClients: Service
  /** For clients outside of the cluster: one for each pod, or none. */
  readonly external: readonly Service[]
  readonly budget: Budget
}

/** Reads the manifests, and checks what their schemas cannot: that they refer to each other. */
export function readManifests(file: string): Manifests {
  const all: (StatefulSet | Service | Budget)[] = parseAllDocuments(readFileSync(file, 'utf8')).map((each) =>
    each.toJS(),
  )
  const statefulSet = all.find((each) => each.kind === 'StatefulSet') ?? assert.fail('no StatefulSet')
  const budget = all.find((each) => each.kind === 'PodDisruptionBudget') ?? assert.fail('no budget')
  const allServices = all.filter((each) => each.kind === 'Service')
  const services = allServices.filter(({ spec }) => !spec.type)
  const external = allServices.filter(({ spec }) => spec.type)
  const { replicas, serviceName, template } = statefulSet.spec
  for (const selector of [budget.spec.selector.matchLabels, ...services.map(({ spec }) => spec.selector)])
    assert.deepEqual(selector, template.metadata.labels)
  assert.ok(budget.spec.maxUnavailable < replicas / 2, 'the budget keeps a majority')
  for (const { port, targetPort } of allServices.flatMap(({ spec }) => spec.ports))
    assert.ok(
      portOf(template.spec.containers[0], targetPort) === port || targetPort.endsWith('-direct'),
      targetPort,
    )
  const headless = services.find(({ metadata }) => metadata.name === serviceName) ?? assert.fail(serviceName)
  assert.equal(headless.spec.clusterIP, 'None')
  const forClients = services.find((each) => each !== headless) ?? assert.fail('no service for clients')
  return { statefulSet, headless, forClients, external, budget }
}

export function portOf({ ports }: ContainerSpec, name: string): number {
  return ports.find((each) => each.name === name)?.containerPort ?? assert.fail(`there is no port ${name}`)
}
