import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Lab } from '../faults/lab.ts'
import { copyBuildContext } from './build-context.ts'
import type { Container, Mount } from './container.ts'
import { newVolume, runImage, untilHealthy } from './engine.ts'
import { type Image, ImageBuild } from './image.ts'
import { type Command, eventually, run, stdoutOf, until } from './programs.ts'
import type { Scene } from './scene.ts'
import { createTopic, TOPIC, Traffic, ternmq, untilSuccess } from './traffic.ts'

/** The default of `docker stop`. */
const STOP_MS = 10_000

const OPEN = ['start', '--insecure-open']

/** The Dockerfile in the installed package. */
export async function checkContainer(scene: Scene): Promise<void> {
  const { lab } = scene
  await lab.check('builds in the package', async () => {
    const { root, user, volumes } = await scene.image()
    assert.match(user, /^[1-9]\d*:[1-9]\d*$/)
    assert.equal(volumes.length, 1)
    const [size] = (await run(['du', '-sm', join(root, 'opt')])).split('\t')
    return `${size} MiB on top of the base image`
  })
  await lab.check('leaves stores and secrets out of a build', async () => {
    const folder = lab.newDir('clone')
    const kept = ['package.json', 'src/server/main.ts']
    const others = [
      'data/auth/secret.key',
      'examples/data/lock',
      'secrets.conf',
      'deploy/compose/.env',
      '.npmrc',
    ]
    for (const path of [...kept, ...others]) {
      mkdirSync(dirname(join(folder, path)), { recursive: true })
      writeFileSync(join(folder, path), '')
    }
    await run(['cp', join(scene.packageDir, '.dockerignore'), folder])
    assert.deepEqual(copyBuildContext(folder, lab.newDir('context')).sort(), kept)
    return `${others.length} files`
  })
  await checkImage(scene, await scene.image())
  await checkBackup(scene, await scene.image())
}

/** The Dockerfile in this clone. */
export async function checkClone(scene: Scene): Promise<void> {
  let image: Image | undefined
  await scene.lab.check('builds from the sources', async () => {
    const build = new ImageBuild(scene.lab, process.cwd())
    image = await build.run()
    return `${build.contextFiles.length} files in the context`
  })
  if (image) await checkImage(scene, image)
}

async function checkImage({ isShort, lab, site }: Scene, image: Image): Promise<void> {
  const { address, mounts: names, network } = await site.add(['broker'])
  const [target = ''] = image.volumes
  const mounts = [...names, volumeAt(lab, image, target)]
  const start = (command?: Command): Container =>
    runImage(lab, image, { hostName: 'broker', mounts, network, command })
  await lab.check('does not start without users', async () => {
    const container = start()
    assert.equal(await container.ended, 1)
    assert.match(container.log, /authentication is off/)
    return 'exit code 1'
  })
  let container = start(OPEN)
  await lab.check('runs as process 1 of a user, with a read-only root', async () => {
    await untilHealthy(image, container)
    const status = stdoutOf(await container.exec(['cat', '/proc/1/status', '/proc/1/cmdline']), 'cat')
    assert.match(status, /^Uid:\t10001\t.*^CapEff:\t0+$.*ternmq\0start/ms)
    assert.match((await container.exec(['touch', '/tmp/file'])).output, /Read-only file system/)
    container.assertNoWarning()
    await untilSuccess(() => container.exec(['ternmq', 'doctor']), 'doctor in the container')
    // YAML is read and written by a package in node_modules
    assert.match(await untilSuccess(() => container.exec(['ternmq', 'export']), 'export'), /^topics:/m)
    assert.match(await (await fetch(`http://${address}:8082/`)).text(), /<script /)
    return 'healthy, no warning, doctor passes, dashboard loads'
  })
  await lab.check('has a health check that can fail', async () => {
    const { output, status } = await container.exec(image.healthCheck, { TERNMQ_HTTP_PORT: '1' })
    assert.equal(status, 1)
    assert.match(output, /ECONNREFUSED/)
    const bound = { TERNMQ_HTTP_PORT: '1', TERNMQ_BIND_ADDRESS: '127.0.0.2' }
    assert.match((await container.exec(image.healthCheck, bound)).output, /ECONNREFUSED 127\.0\.0\.2:1/)
    return 'exit code 1'
  })
  await lab.check('ends at SIGTERM without a handler', async () => {
    // a command that has none, like a server in the first moment of its start
    const top = await eventually(async () => {
      const command = start(['-n', `${address}:9876`, 'top'])
      await until(() => command.log !== '' || command.hasEnded, 'the output of top')
      assert.match(command.log, /broker-a/)
      return command
    })
    await top.signal('SIGTERM')
    await until(() => top.hasEnded, 'the end of top')
    assert.equal(await top.ended, 143, top.log)
    return 'exit code 143'
  })
  // the compose files use the stop signal, too
  if (isShort) return
  await lab.check('keeps its messages over a stop and a kill', async () => {
    const access = { namesrv: `${address}:9876` }
    await createTopic(access)
    const traffic = new Traffic(lab, access)
    for (const end of [() => container.stop(image.stopSignal, STOP_MS), () => container.kill()]) {
      await traffic.continues()
      await end()
      container = start(OPEN)
      await untilHealthy(image, container)
    }
    return traffic.verify()
  })
}

function checkBackup({ lab, site }: Scene, image: Image): Promise<void> {
  return lab.check('restores a backup from a second volume', async () => {
    const { address, mounts: names, network } = await site.add(['saved'])
    const access = { namesrv: `${address}:9876` }
    const backups = volumeAt(lab, image, '/backups')
    const start = (data: Mount, command: Command): Container =>
      runImage(lab, image, { hostName: 'saved', mounts: [...names, data, backups], network, command })
    const first = start(volumeAt(lab, image, '/data'), OPEN)
    await untilHealthy(image, first)
    await createTopic(access)
    await untilSuccess(() => ternmq(access, ['message', 'send', TOPIC, 'saved text']), 'a send')
    stdoutOf(await first.exec(['ternmq', 'backup', '/backups/broker-a']), 'backup')
    await first.kill()
    const data = volumeAt(lab, image, '/data')
    const restore = start(data, ['restore', '/backups/broker-a'])
    assert.equal(await restore.ended, 0, restore.log)
    await untilHealthy(image, start(data, OPEN))
    assert.match(
      await untilSuccess(() => ternmq(access, ['message', 'export', TOPIC]), 'export'),
      /saved text/,
    )
    return 'into a new volume, with its topic and message'
  })
}

function volumeAt(lab: Lab, image: Image, target: string): Mount {
  return { source: newVolume(lab, image, target), target, isReadOnly: false }
}
