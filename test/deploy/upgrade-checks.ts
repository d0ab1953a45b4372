// What the recipes of the previous release have written must serve with today's, and keep its way back.
import assert from 'node:assert/strict'
import { copyFileSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { V0_12 } from '../upgrade/releases.ts'
import { render } from './chart.ts'
import type { Plan } from './clients/exchange.ts'
import { Cluster } from './cluster.ts'
import { MEMBERS } from './compose-checks.ts'
import { ComposeProject } from './compose-project.ts'
import { untilStarted } from './engine.ts'
import { MANIFESTS } from './manifests.ts'
import { eventually, type Result, stdoutOf } from './programs.ts'
import { addressesAt, checkProtocols } from './protocol-checks.ts'
import type { Scene } from './scene.ts'
import { Server } from './server.ts'
import { DEPLOY, INSTALL_PACKAGE, openToOthers } from './systemd-checks.ts'
import {
  type Access,
  addGroup,
  createTopic,
  leaderOf,
  rootIn,
  TOPIC,
  Traffic,
  ternmq,
  untilSuccess,
} from './traffic.ts'

/** An installation that the recipe of the previous release has started. */
interface Installation extends Plan {
  readonly name: string
  readonly namesrv: string
  readonly stores: readonly string[]
  /** Replaces each process by one with the recipe and the program of a package. */
  replace(by: Scene): Promise<void>
}

export async function checkComposeUpgrade(scene: Scene): Promise<void> {
  const previous = await scene.previous()
  const group = await startGroup(previous)
  await checkUpgrade(scene, group)
  if (scene.isShort) return
  await scene.lab.check('group.yaml gets a catalogue and a second broker group on request', async () => {
    const { project } = group
    await project.use(scene, 'group.yaml group-second.yaml', {})
    await project.stop()
    await project.start()
    // without users, such changes are allowed only on the machine of the leader
    const atLeader = (words: readonly string[]): Promise<Result> =>
      leaderOf(group).then((name) => project.container(name).exec(['ternmq', ...words]))
    const upgrade = ['cluster', 'upgrade', '--keeper', 'broker-a', '--yes']
    await untilSuccess(() => atLeader(upgrade), 'cluster upgrade')
    await addGroup(atLeader)
    return assertServesOnBoth(scene, group)
  })
  await scene.lab.cleanUp()
  await scene.lab.check('group.yaml keeps the way back for volumes that were never used', async () => {
    const { project } = await startGroup(previous)
    for (const by of [scene, previous]) {
      await project.stop()
      await project.use(by, 'group.yaml', {})
      await project.start()
    }
    await createTopic(group)
    return new Traffic(scene.lab, group).verify()
  })
  for (const [name, ports] of Object.entries({ 'compose.yaml': [9092], 'shards.yaml': [9092, 9093] })) {
    await scene.lab.cleanUp()
    const project = await ComposeProject.up(previous, name, {})
    await checkUpgrade(scene, {
      ...{ name, namesrv: '127.0.0.1:9876', addresses: addressesAt('127.0.0.1') },
      kafkaBrokers: ports.map((port) => `127.0.0.1:${port}`),
      stores: [join(project.volume('data'), 'store', ports.length > 1 ? 'shard-0' : '')],
      async replace(by) {
        await project.use(by, name, {})
        await project.stop()
        await project.start()
      },
    })
  }
}

async function startGroup(previous: Scene): Promise<Installation & { readonly project: ComposeProject }> {
  const name = 'group.yaml'
  const project = await ComposeProject.up(previous, name, {})
  return {
    ...{ name, project, addresses: addressesAt('127.0.0.1') },
    namesrv: '127.0.0.1:9876;127.0.0.1:9886;127.0.0.1:9896',
    kafkaBrokers: MEMBERS.map((index) => `127.0.0.1:${9092 + index}`),
    stores: MEMBERS.map((index) => join(project.volume(`n${index}`), 'store')),
    async replace(by) {
      await project.use(by, name, {})
      for (const index of MEMBERS) {
        // a leader that stops would wait for its clients for up to 31 s
        await (by.isShort ? project.kill(`n${index}`) : project.stop([`n${index}`]))
        await project.start()
        const url = `http://127.0.0.1:${8082 + 10 * index}/readyz/in-sync`
        await eventually(async () => assert.ok((await fetch(url)).ok, url))
      }
    },
  }
}

/** The plain manifests of the previous release become a release of today's chart. */
export async function checkKubernetesUpgrade(scene: Scene): Promise<void> {
  const previous = await scene.previous()
  const cluster = new Cluster(previous, join(previous.packageDir, MANIFESTS))
  await cluster.apply()
  await cluster.untilReady(...cluster.pods)
  const installation: Installation = {
    ...{
      name: 'the StatefulSet',
      namesrv: 'ternmq:9876',
      user: cluster.root,
      addresses: addressesAt('ternmq'),
    },
    kafkaBrokers: cluster.pods.map(({ dnsName }) => `${dnsName}:9092`),
    stores: cluster.claims.map((claims) => join(claims, 'data/store')),
    async replace(by) {
      cluster.use(by, await render(by, 'ternmq', {}))
      for (const index of MEMBERS.toReversed()) await cluster.restart(index)
    },
  }
  await checkUpgrade(scene, installation)
  await scene.lab.check('gets no catalogue from a member with a new volume', async () => {
    await installation.replace(scene)
    delete cluster.claims[1]
    await cluster.restart(1)
    await assertNoCatalogue(installation)
    return ''
  })
  await scene.lab.check('gets a catalogue and a second broker group on request', async () => {
    const upgrade = ['cluster', 'upgrade', '--keeper', 'broker-a', '--yes']
    await untilSuccess(() => ternmq(installation, upgrade), 'cluster upgrade')
    await addGroup((words) => ternmq(installation, words))
    return assertServesOnBoth(scene, installation)
  })
}

export async function checkSystemdUpgrade(scene: Scene): Promise<void> {
  const server = await Server.start(await scene.previous(), 'server')
  const { address, root, systemd } = server
  // the steps of that release
  await server.run(
    ...[INSTALL_PACKAGE, `cd ${DEPLOY}/systemd`],
    'install -D -m 644 sysusers.conf /etc/sysusers.d/ternmq.conf && systemd-sysusers ternmq.conf',
    'install -D -m 640 -g ternmq broker.conf /etc/ternmq/broker.conf',
    'install -m 644 ternmq.service /etc/systemd/system/',
  )
  await openToOthers(server)
  await server.run('systemctl enable --now ternmq')
  await checkUpgrade(scene, {
    ...{ name: 'the service', namesrv: `${address}:9876`, user: rootIn(join(root, 'root/secrets.conf')) },
    ...{
      addresses: addressesAt(address),
      kafkaBrokers: [`${address}:9092`],
      stores: [join(root, 'var/lib/ternmq')],
    },
    async replace({ tarball }) {
      await server.run('systemctl stop ternmq', 'rm ternmq-*.tgz')
      copyFileSync(tarball, join(root, 'root', basename(tarball)))
      await server.run(INSTALL_PACKAGE)
      if (tarball === scene.tarball)
        await server.run(`sh ${DEPLOY}/systemd/install.sh`, 'systemctl start ternmq-backup')
      await server.run('systemctl start ternmq')
      await untilStarted(systemd.service('ternmq'))
    },
  })
}

async function checkUpgrade(scene: Scene, installation: Installation): Promise<void> {
  const { isShort, lab } = scene
  const { addresses, kafkaBrokers, name, stores, user } = installation
  const plan = { addresses, kafkaBrokers, user }
  await createTopic(installation)
  if (!isShort)
    await checkProtocols({ ...scene, isShort: true }, { where: `of ${name} before the upgrade`, ...plan })
  const replace = async (by: Scene): Promise<string> => {
    const traffic = new Traffic(lab, installation)
    await traffic.continues()
    await installation.replace(by)
    return traffic.verify()
  }
  await lab.check(`${name} keeps its messages in an upgrade`, () => replace(scene))
  await checkProtocols({ ...scene, isShort: true }, { where: `of ${name} after the upgrade`, ...plan })
  await lab.check(`${name} has kept its feature level`, async () => {
    for (const store of stores)
      assert.equal(JSON.parse(readFileSync(join(store, 'ternmq/format.json'), 'utf8')).level, V0_12.level)
    if (name !== 'shards.yaml') await assertNoCatalogue(installation)
    return ''
  })
  if (!isShort)
    await lab.check(`${name} goes back to ${V0_12.version}`, async () => replace(await scene.previous()))
}

async function assertNoCatalogue(access: Access): Promise<void> {
  await eventually(async () =>
    assert.match(
      (await ternmq(access, ['cluster', 'groups'])).output,
      /^No running broker reports a catalogue/,
    ),
  )
}

async function assertServesOnBoth({ lab }: Scene, access: Access): Promise<string> {
  await untilSuccess(() => ternmq(access, ['topic', 'create', TOPIC, '--spread']), 'topic create')
  assert.match(stdoutOf(await ternmq(access, ['topic', 'route', TOPIC]), 'topic route'), /broker-b/)
  return new Traffic(lab, access).verify()
}
