// `npm run test:deploy`: runs the recipes of deploy/ without a container engine (README.md).
//
// The program starts itself again with `--inside`, in namespaces of its own: its network, mounts and processes
// end with it, also after a kill.
import { mkdtempSync, openSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { Lab } from '../faults/lab.ts'
import { missingOf } from '../faults/tool.ts'
import { runInNamespaces } from '../harness/namespaces.ts'
import { exitAfterReport, print, type Report, runSuite } from '../harness/report.ts'
import { install, V0_12 } from '../upgrade/releases.ts'
import { checkChart } from './chart-checks.ts'
import { checkComposeCluster, checkHelmCluster } from './cluster-checks.ts'
import { checkGroup, checkOneBroker, checkShards, checkWithUsers } from './compose-checks.ts'
import { checkClone, checkContainer } from './container-checks.ts'
import { checkSchemas } from './file-checks.ts'
import { type Image, ImageBuild } from './image.ts'
import { checkKubernetes, checkReleases } from './kubernetes-checks.ts'
import { checkPages } from './pages/reader.ts'
import { composeCommand, firstWorking, run } from './programs.ts'
import { javaClientJars } from './protocol-checks.ts'
import type { Scene } from './scene.ts'
import { Site } from './site.ts'
import { checkSystemd } from './systemd-checks.ts'
import { checkComposeUpgrade, checkKubernetesUpgrade, checkSystemdUpgrade } from './upgrade-checks.ts'

/** Programs that some parts require: whether each is there, and how to get it. */
const tools = {
  compose: [composeCommand, 'docker compose 2 or newer (Docker, or docker-compose of conda-forge)'],
  helm: [() => firstWorking([['helm']], ['version']), 'helm (kubernetes-helm of conda-forge)'],
  schemas: [
    () => firstWorking([['kubernetes-validate']], ['--version']),
    'kubernetes-validate (pip install kubernetes-validate)',
  ],
  systemd: [
    () => firstWorking([['systemd-analyze']], ['--version']),
    'systemd-analyze (Debian package systemd)',
  ],
  clients: [
    () =>
      firstWorking(
        [['sh']],
        ['-c', 'for each in kcat mosquitto_pub amqp-get stomp; do ls /usr/bin/$each || exit; done'],
      ),
    'the Debian packages kcat, mosquitto-clients, amqp-tools and python3-stomp',
  ],
} as const

interface Part {
  readonly name: string
  readonly about: string
  readonly needs: readonly (keyof typeof tools)[]
  readonly check: (scene: Scene) => Promise<void>
}

const parts: readonly Part[] = [
  {
    name: 'schemas',
    about: 'compose files and manifests',
    needs: ['compose', 'schemas'],
    check: checkSchemas,
  },
  { name: 'chart', about: 'the files of the Helm chart', needs: ['helm', 'schemas'], check: checkChart },
  { name: 'container', about: 'the Dockerfile in the package', needs: [], check: checkContainer },
  { name: 'clone', about: 'the Dockerfile in this clone, with npm ci', needs: [], check: checkClone },
  { name: 'compose', about: 'compose.yaml', needs: ['compose'], check: checkOneBroker },
  { name: 'group', about: 'group.yaml, with a killed leader', needs: ['compose'], check: checkGroup },
  { name: 'shards', about: 'shards.yaml', needs: ['compose'], check: checkShards },
  { name: 'users', about: 'the compose files for other machines', needs: ['compose'], check: checkWithUsers },
  { name: 'kubernetes', about: 'three pods, with a rolling restart', needs: [], check: checkKubernetes },
  { name: 'helm', about: 'the chart with external access', needs: ['helm'], check: checkReleases },
  { name: 'systemd', about: 'the unit', needs: ['systemd'], check: checkSystemd },
  {
    name: 'compose-cluster',
    about: 'group.yaml with all additions',
    needs: ['compose'],
    check: checkComposeCluster,
  },
  {
    name: 'helm-cluster',
    about: 'the chart with TLS, backups and two broker groups',
    needs: ['helm'],
    check: checkHelmCluster,
  },
  {
    name: 'upgrade-compose',
    about: 'volumes of the previous release',
    needs: ['compose'],
    check: checkComposeUpgrade,
  },
  {
    name: 'upgrade-kubernetes',
    about: 'claims of the previous release',
    needs: ['helm'],
    check: checkKubernetesUpgrade,
  },
  {
    name: 'upgrade-systemd',
    about: 'a server of the previous release',
    needs: ['systemd'],
    check: checkSystemdUpgrade,
  },
  {
    name: 'pages',
    about: 'the commands of README.md and docs/start',
    needs: ['systemd', 'clients'],
    check: (scene) => checkPages(scene, values.pages?.split(',')),
  },
]

const NOT_SHORT = [
  'clone',
  'shards',
  'compose-cluster',
  'helm-cluster',
  'upgrade-compose',
  'upgrade-kubernetes',
  'upgrade-systemd',
  'pages',
]

const help = `npm run test:deploy -- [options]
  --short       with fewer cases, and without the clients for Java and the parts ${NOT_SHORT.join(', ')}
  --only a,b    run only these parts
  --pages a,b   run only these pages, such as README,first-start
  --keep        keep images, stores and logs also if all checks pass

${parts.map(({ about, name }) => `  ${name.padEnd(20)}${about}`).join('\n')}

Requires Linux, root, util-linux, iproute2, git, the npm registry, and:
${Object.values(tools)
  .map(([, text]) => `  ${text}\n`)
  .join('')}  JDK 17 and Maven, except with --short
`

const { values } = parseArgs({
  options: {
    short: { type: 'boolean', default: false },
    only: { type: 'string' },
    pages: { type: 'string' },
    keep: { type: 'boolean', default: false },
    inside: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})
const known = parts.map(({ name }) => name)
const usual = known.filter((name) => !values.short || !NOT_SHORT.includes(name))
const names = values.only?.split(',') ?? (values.pages ? ['pages'] : usual)
const unknown = names.find((name) => !known.includes(name))
const chosen = parts.filter(({ name }) => names.includes(name))

if (values.help) process.stdout.write(help)
else if (unknown !== undefined) {
  process.stderr.write(`--only: there is no part ${unknown}. Parts: ${known.join(', ')}\n`)
  process.exitCode = 2
} else if (values.inside) await runSuite('deploy', runParts).then(exitAfterReport)
else await enter().catch((error) => runSuite('deploy', (report) => report.fail('start', error)))

async function enter(): Promise<void> {
  const needed = [...new Set(chosen.flatMap(({ needs }) => needs))].map((name) => tools[name])
  const missing = [
    ...missingOf(['root', 'permission to mount', 'mount', 'unshare', 'nsenter', 'ip']),
    ...needed.filter(([find]) => !find()).map(([, text]) => text),
  ]
  if (missing.length > 0) throw new Error(`missing ${missing.join(', ')}`)
  if (!values.short && (names.includes('compose') || names.includes('group'))) await buildJavaClient()
  if (!values.short) await javaClientJars()
  if (names.some((name) => name.startsWith('upgrade'))) install(V0_12)
  // see WITH_REGISTRY
  process.exitCode = await runInNamespaces(import.meta.url, {
    descriptors: [openSync('/proc/self/ns/net', 'r')],
  })
}

async function buildJavaClient(): Promise<void> {
  const { interop } = await import('../faults/cluster/interop.ts')
  await interop.checkTools()
  const logDir = mkdtempSync(join(tmpdir(), 'ternmq-build-'))
  await interop.buildJava(logDir)
  rmSync(logDir, { recursive: true })
}

async function runParts(report: Report): Promise<void> {
  // elsewhere, the test would change the network and the mounts of the machine
  if (process.pid !== 1) throw new Error('--inside is for the program itself')
  process.umask(0o022)
  const lab = new Lab({ cycles: undefined, isKept: true, report })
  print(`images, stores and logs: ${lab.dir}`)
  const scene = await sceneOf(lab, new Site(lab), process.cwd())
  for (const { check, name } of chosen) {
    await lab.run(name, () => check(scene))
    await lab.cleanUp()
  }
  scene.site.close()
  if (!report.hasFailed && !values.keep) rmSync(lab.dir, { recursive: true, force: true })
}

/** @param project a built clone */
async function sceneOf(lab: Lab, site: Site, project: string): Promise<Scene> {
  const folder = lab.newDir('packed')
  const name = await run(['npm', 'pack', '--ignore-scripts', '--silent', '--pack-destination', folder], {
    cwd: project,
  })
  const tarball = join(folder, name.trim())
  await run(['tar', '-xzf', tarball, '-C', folder])
  const packageDir = realpathSync(join(folder, 'package'))
  let image: Promise<Image> | undefined
  let previous: Promise<Scene> | undefined
  return {
    ...{ lab, tarball, packageDir, site, isShort: values.short },
    image: () => {
      image ??= new ImageBuild(lab, packageDir).run()
      return image
    },
    previous: () => {
      previous ??= sceneOf(lab, site, V0_12.dir)
      return previous
    },
  }
}
