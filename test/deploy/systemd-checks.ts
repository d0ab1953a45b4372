import assert from 'node:assert/strict'
import { once } from 'node:events'
import { appendFileSync, chmodSync, chownSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { BASE_PATH, makeBaseImage } from './base-image.ts'
import { Container } from './container.ts'
import { untilStarted } from './engine.ts'
import { checkFile } from './file-checks.ts'
import { environmentOf, pairOf, userOf } from './image.ts'
import { type Result, resultOf, run, stdoutOf, WITH_REGISTRY } from './programs.ts'
import { addressesAt, checkProtocols, USUAL_PORTS } from './protocol-checks.ts'
import type { Scene } from './scene.ts'
import { WITH_NAMES_OF_MACHINE } from './site.ts'
import { rootIn, ternmq, untilSuccess } from './traffic.ts'

const PACKAGE = 'opt/ternmq/node_modules/ternmq'

/** deploy/systemd, installed into an empty root as docs/operations/install.md describes. */
export async function checkSystemd(scene: Scene): Promise<void> {
  const { lab, site } = scene
  const root = lab.newDir('machine')
  const baseMounts = makeBaseImage(root)
  const file = await install(scene, root)
  await checkUnitFile(scene, root, file)

  const unit = new Map(readFileSync(file, 'utf8').split('\n').map(pairOf))
  const setting = (name: string): string => unit.get(name) ?? assert.fail(`the unit has no ${name}`)
  const user = userOf({ root, user: setting('User') })
  const state = lab.newDir('state')
  chownSync(state, user.uid, user.gids[0] ?? 0)
  chmodSync(state, setting('StateDirectoryMode'))
  const { address, mounts, network } = await site.add(['server'])
  const stateMount = { source: state, target: `/var/lib/${setting('StateDirectory')}`, isReadOnly: false }
  const start = async (): Promise<Container> => {
    const service = new Container(lab, {
      ...{ hostName: 'server', root, user, network, workDir: setting('WorkingDirectory') },
      isReadOnly: setting('ProtectSystem') === 'strict',
      mounts: [...baseMounts, ...mounts, stateMount],
      env: environmentOf({ root, user: setting('User'), env: { PATH: BASE_PATH } }),
      command: setting('ExecStart').split(' '),
    })
    await untilStarted(service)
    return service
  }
  const stop = (service: Container): Promise<void> =>
    service.stop('SIGTERM', Number(setting('TimeoutStopSec')) * 1000)

  const local = await start()
  await lab.check('runs as its user, for this machine only, and survives a reload', async () => {
    assert.notEqual(user.uid, 0)
    for (const port of Object.values(USUAL_PORTS))
      await assert.rejects(once(connect(port, address), 'connect'), { code: 'ECONNREFUSED' })
    stdoutOf(await local.exec(setting('ExecReload').replace('$MAINPID', '1').split(' ')), 'ExecReload')
    await untilSuccess(() => ternmq({ namesrv: '127.0.0.1:9876' }, ['doctor'], network), 'doctor')
    local.assertNoWarning()
    return `user ${user.uid}, doctor passes`
  })
  await checkProtocols(scene, {
    where: 'on its machine',
    network,
    addresses: addressesAt('127.0.0.1'),
    kafkaBrokers: ['127.0.0.1:9092'],
  })
  await stop(local)
  const secrets = await openToOthers(scene, root, address)
  const open = await start()
  await checkProtocols(scene, {
    where: 'on another machine, as broker.conf describes',
    addresses: addressesAt(address),
    kafkaBrokers: [`${address}:9092`],
    user: rootIn(secrets),
  })
  await stop(open)
}

/** Follows the comment in broker.conf. @returns the path of the secrets */
async function openToOthers({ lab }: Scene, root: string, address: string): Promise<string> {
  const settings = join(root, 'etc/ternmq/broker.conf')
  const secrets = join(lab.newDir('secrets'), 'secrets.conf')
  await run([process.execPath, join(root, PACKAGE, 'deploy/new-secrets.mjs'), secrets])
  const text = readFileSync(settings, 'utf8')
  writeFileSync(settings, text.replace(/^#(?=\w+=)/gm, '').replace('10.0.0.1', address))
  appendFileSync(settings, readFileSync(secrets))
  return secrets
}

/** @returns the path of the unit */
async function install({ tarball }: Scene, root: string): Promise<string> {
  const flags = ['--ignore-scripts', '--no-audit', '--no-fund', '--prefer-offline']
  await run([
    ...WITH_REGISTRY,
    ...WITH_NAMES_OF_MACHINE,
    'npm',
    'install',
    '--prefix',
    join(root, 'opt/ternmq'),
    ...flags,
    tarball,
  ])
  const folder = join(root, PACKAGE, 'deploy/systemd')
  await run(['systemd-sysusers', `--root=${root}`, join(folder, 'sysusers.conf')])
  const [group = 0] = userOf({ root, user: 'ternmq' }).gids
  mkdirSync(join(root, 'etc/ternmq'))
  await run([
    'install',
    '-m',
    '640',
    '-g',
    String(group),
    join(folder, 'broker.conf'),
    join(root, 'etc/ternmq'),
  ])
  return join(folder, 'ternmq.service')
}

async function checkUnitFile({ lab }: Scene, root: string, file: string): Promise<void> {
  const verify = async (path: string): Promise<Result> => {
    // it looks for the program of ExecStart
    const script = 'mount --bind "$1" /opt && exec systemd-analyze verify --man=no "$2"'
    const result = await resultOf(['unshare', '--mount', 'sh', '-c', script, 'sh', join(root, 'opt'), path])
    // a line that it ignores is only a warning
    return result.output.includes('ternmq.service') ? { ...result, status: 1 } : result
  }
  await checkFile(lab, {
    title: 'passes systemd-analyze verify',
    file,
    check: verify,
    mistakes: [
      { right: 'StateDirectory=', wrong: 'StateDir=', error: /StateDir/ },
      { right: 'ProtectSystem=strict', wrong: 'ProtectSystem=strong', error: /strong/ },
      { right: '.bin/ternmq start', wrong: '.bin/tern start', error: /not executable/ },
    ],
  })
}
