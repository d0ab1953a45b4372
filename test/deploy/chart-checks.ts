import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parse } from 'yaml'
import { environmentName } from '#ternmq/server/config/config.ts'
import { settingNames } from '#ternmq/server/config/settings.ts'
import { CHART, helm, KUBERNETES_MIN, render } from './chart.ts'
import { validate } from './file-checks.ts'
import { MANIFESTS, type Manifests, readManifests } from './manifests.ts'
import { run, stdoutOf } from './programs.ts'
import type { Scene } from './scene.ts'

/** A commit whose manifests were not generated yet. */
const BEFORE_THE_CHART = '7b98b75b'

/** The fields of a StatefulSet's spec that the API server lets change. */
const MUTABLE = [
  'replicas',
  'ordinals',
  'template',
  'updateStrategy',
  'persistentVolumeClaimRetentionPolicy',
  'minReadySeconds',
]

/** Uses each branch of the templates that the defaults leave out, but for node ports. */
const ALL_CHANGED = {
  image: { repository: 'example.org/mq', tag: '1', pullPolicy: 'Always', pullSecrets: ['registry'] },
  replicas: 5,
  clusterDomain: 'example.internal',
  resources: { limits: { memory: '4Gi' } },
  storage: { size: '1Ti', className: 'fast', backupSize: '2Ti' },
  backup: {
    target: 's3://backups/mq',
    everySeconds: 86_400_000,
    keep: 3,
    resources: { limits: { memory: '1Gi' } },
  },
  protocols: { amqp: false, amqpManagement: false, mqtt: false, openwire: false, stomp: false },
  settings: {
    mappedFileSizeCommitLog: 1_073_741_824,
    autoCreateTopicEnable: true,
    brokerName: 'a "$(b)": c',
  },
  secret: { name: 'passwords', variablesName: 'bucket' },
  tls: { secretName: 'certificate', enforced: true },
  external: {
    enabled: true,
    brokerGroups: 6,
    host: 'mq-{index}.example.org',
    annotations: { name: 'mq-{index}' },
    sourceRanges: ['10.0.0.0/8'],
  },
  ...{ oneMemberPerNode: false, nodeSelector: { disk: 'ssd' }, podAnnotations: { team: 'shop' } },
  tolerations: [{ key: 'brokers', operator: 'Exists' }],
}

const WRONG_VALUES: readonly (readonly [object, RegExp])[] = [
  [{ protocols: { kafak: true } }, /kafak/],
  [{ replicas: 2 }, /replicas/],
  [{ storage: { size: '50 GB' } }, /size/],
  [{ external: { enabled: true } }, /requires external.host/],
  [{ external: { enabled: true, host: 'mq' } }, /must contain \{index\}/],
  [{ tls: { enforced: true } }, /requires tls.secretName/],
  [{ backup: { target: '/backups' } }, /requires storage.backupSize/],
  [{ backup: { target: '/data' } }, /target/],
  [{ external: { brokerGroups: 7 } }, /brokerGroups/],
  [{ settings: { authenticationEnabled: false } }, /is set by the chart/],
  [{ settings: { haSecret: 'text' } }, /is a secret/],
]

/** deploy/helm as files. */
export async function checkChart(scene: Scene): Promise<void> {
  const { lab, packageDir } = scene
  await lab.check('passes helm lint, and refuses wrong values', async () => {
    for (const values of [{}, ALL_CHANGED])
      stdoutOf(await helm(scene, ['lint', '--strict'], values), 'helm lint')
    for (const [values, error] of WRONG_VALUES) {
      const { output, status } = await helm(scene, ['template', 'mq'], values)
      assert.notEqual(status, 0, `${JSON.stringify(values)} is accepted`)
      assert.match(output, error)
    }
    return `wrong values that are refused: ${WRONG_VALUES.length}`
  })
  await lab.check('has generated the manifests, for this version', async () => {
    await run([process.execPath, 'scripts/manifests.mjs', '--check'])
    const read = (path: string): Record<string, unknown> =>
      parse(readFileSync(join(packageDir, path), 'utf8'))
    const [chart, { version }] = [read(`${CHART}/Chart.yaml`), read('package.json')]
    assert.deepEqual([chart.version, chart.appVersion], [version, version], 'the versions in Chart.yaml')
    return MANIFESTS
  })
  await lab.check('keeps what a cluster with the earlier manifests cannot change', () => assertApplies(scene))
  await lab.check('puts other values into valid manifests', () => assertChanged(scene))
}

async function assertApplies({ lab, packageDir }: Scene): Promise<string> {
  const file = join(lab.newDir('earlier'), 'ternmq.yaml')
  writeFileSync(file, await run(['git', 'show', `${BEFORE_THE_CHART}:${MANIFESTS}`]))
  const [before, now] = [readManifests(file), readManifests(join(packageDir, MANIFESTS))]
  const fixedOf = ({ statefulSet: { metadata, spec } }: Manifests): object => ({
    ...Object.fromEntries(Object.entries(spec).filter(([key]) => !MUTABLE.includes(key))),
    ...{ metadata, replicas: spec.replicas, volumes: spec.template.spec.volumes },
  })
  assert.deepEqual(fixedOf(now), fixedOf(before))
  assert.deepEqual(now.budget, before.budget)
  for (const kind of ['headless', 'forClients'] as const) {
    const known = before[kind].spec.ports.map(({ port }) => port)
    const ports = now[kind].spec.ports.filter(({ port }) => known.includes(port))
    assert.deepEqual({ ...now[kind], spec: { ...now[kind].spec, ports } }, before[kind])
  }
  const variables = variablesOf(now)
  for (const [name, value] of variablesOf(before)) assert.equal(variables.get(name), value, name)
  return Object.keys(fixedOf(now)).join(', ')
}

async function assertChanged(scene: Scene): Promise<string> {
  const file = await render(scene, 'mq', ALL_CHANGED)
  stdoutOf(await validate(file, KUBERNETES_MIN), 'kubernetes-validate')
  assert.doesNotMatch(readFileSync(file, 'utf8'), /amqp|mqtt|openwire|stomp|requiredDuring/i)
  const changed = readManifests(file)
  const variables = variablesOf(changed)
  assert.equal(changed.external.length, 5)
  assert.equal(variables.get('TERNMQ_DLEGER_PEERS')?.split(';').at(-1), 'n4-mq-4.$(MEMBERS):40911')
  assert.equal(variables.get('TERNMQ_MAPPED_FILE_SIZE_COMMIT_LOG'), '1073741824')
  assert.equal(variables.get('TERNMQ_AUTO_CREATE_TOPIC_ENABLE'), 'true')
  assert.equal(variables.get('TERNMQ_BROKER_NAME'), 'a "$$(b)": c')
  assert.equal(variables.get('TERNMQ_CATALOGUE_GROUP'), 'a "$$(b)": c')
  assert.equal(changed.statefulSet.spec.template.spec.containers[1]?.command?.at(-1), '86400000')
  for (const { envFrom } of changed.statefulSet.spec.template.spec.containers)
    assert.deepEqual(envFrom, [{ secretRef: { name: 'bucket' } }])
  const external = { enabled: true, type: 'NodePort', host: 'node', brokerGroups: 6 }
  const opened = readManifests(await render(scene, 'mq', { external, settings: { catalogueGroup: 'other' } }))
  const nodePorts = opened.external.flatMap(({ spec }) => spec.ports.map(({ nodePort }) => nodePort))
  assert.deepEqual([...new Set(nodePorts)], nodePorts)
  assert.equal(variablesOf(opened).get('TERNMQ_CATALOGUE_GROUP'), 'other')
  const own = variablesOf(readManifests(join(scene.packageDir, MANIFESTS)))
  const secrets = ['initAuthenticationUser', 'innerClientAuthenticationCredentials', 'haSecret']
  const names = settingNames.filter((name) => !own.has(environmentName(name)) && !secrets.includes(name))
  const settings = Object.fromEntries(names.map((name) => [name, name]))
  const all = variablesOf(readManifests(await render(scene, 'mq', { settings })))
  for (const name of names) assert.equal(all.get(environmentName(name)), name)
  return `5 members with TLS and load balancers; the variables of ${names.length} settings`
}

function variablesOf({ statefulSet }: Manifests): Map<string, string | undefined> {
  return new Map(statefulSet.spec.template.spec.containers[0].env.map(({ name, value }) => [name, value]))
}
