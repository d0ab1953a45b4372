import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { join } from 'node:path'
import { untilStarted } from './engine.ts'
import { checkFile } from './file-checks.ts'
import { type Result, resultOf } from './programs.ts'
import { addressesAt, checkProtocols, USUAL_PORTS } from './protocol-checks.ts'
import type { Scene } from './scene.ts'
import { Server } from './server.ts'
import { rootIn, ternmq, untilSuccess } from './traffic.ts'

export const DEPLOY = '/opt/ternmq/node_modules/ternmq/deploy'

export const INSTALL_PACKAGE = 'npm install --prefix /opt/ternmq --ignore-scripts ./ternmq-*.tgz'

/** deploy/systemd with one broker, installed as docs/operations/install.md describes. */
export async function checkSystemd(scene: Scene): Promise<void> {
  const { lab } = scene
  const server = await Server.start(scene, 'server')
  const { address, network, root, systemd } = server
  await server.run(
    INSTALL_PACKAGE,
    `umask 077; sh ${DEPLOY}/systemd/install.sh`,
    'systemctl enable --now ternmq',
  )
  await checkUnitFiles(scene, root)
  await untilStarted(systemd.service('ternmq'))
  await lab.check('runs as its user, for this machine only, and survives a reload', async () => {
    const { uid } = systemd.service('ternmq').options.user
    assert.notEqual(uid, 0)
    for (const port of Object.values(USUAL_PORTS))
      await assert.rejects(once(connect(port, address), 'connect'), { code: 'ECONNREFUSED' })
    await server.run('systemctl reload ternmq')
    await untilSuccess(() => ternmq({ namesrv: '127.0.0.1:9876' }, ['doctor'], network), 'doctor')
    systemd.service('ternmq').assertNoWarning()
    return `user ${uid}, doctor passes`
  })
  await checkProtocols(scene, {
    ...{ where: 'on its machine', network },
    ...{ addresses: addressesAt('127.0.0.1'), kafkaBrokers: ['127.0.0.1:9092'] },
  })
  await openToOthers(server)
  await lab.check(
    'keeps the settings in a second installation, and refuses a folder without any',
    async () => {
      const { output, status } = await server.init.exec(['sh', `${DEPLOY}/systemd/install.sh`, '/tmp'])
      assert.equal(status, 2, output)
      assert.match(output, /has no broker.conf/)
      await server.run(`sh ${DEPLOY}/systemd/install.sh`, 'grep -q ^haSecret /etc/ternmq/broker.conf')
      return ''
    },
  )
  await server.run('systemctl restart ternmq')
  await checkProtocols(scene, {
    where: 'on another machine, as broker.conf describes',
    ...{ addresses: addressesAt(address), kafkaBrokers: [`${address}:9092`] },
    user: rootIn(join(root, 'etc/ternmq/broker.conf')),
  })
  await server.run('systemctl stop ternmq')
}

/** Follows the comment in broker.conf. */
export async function openToOthers(server: Server): Promise<void> {
  await server.run(
    `sed -i -E 's/^#(\\w+=)/\\1/; s/10.0.0.1/${server.address}/' /etc/ternmq/broker.conf`,
    `node ${DEPLOY}/new-secrets.mjs secrets.conf`,
    'cat secrets.conf >> /etc/ternmq/broker.conf',
  )
}

async function checkUnitFiles({ lab }: Scene, root: string): Promise<void> {
  const units = join(root, 'etc/systemd/system')
  const verify = async (path: string): Promise<Result> => {
    // it looks for the program of ExecStart
    const script = 'mount --bind "$1" /opt && exec systemd-analyze verify --man=no "$2"'
    const result = await resultOf(['unshare', '--mount', 'sh', '-c', script, 'sh', join(root, 'opt'), path])
    // a line that it ignores is only a warning
    return /ternmq[\w-]*\.(service|timer)/.test(result.output) ? { ...result, status: 1 } : result
  }
  const mistakes = {
    'ternmq.service': [
      { right: 'StateDirectory=', wrong: 'StateDir=', error: /StateDir/ },
      { right: 'ProtectSystem=strict', wrong: 'ProtectSystem=strong', error: /strong/ },
      { right: '.bin/ternmq start', wrong: '.bin/tern start', error: /not executable/ },
    ],
    'ternmq-backup.service': [{ right: 'Type=oneshot', wrong: 'Type=once', error: /once/ }],
    'ternmq-backup.timer': [{ right: '=hourly', wrong: '=often', error: /often/ }],
  }
  for (const [name, own] of Object.entries(mistakes))
    await checkFile(lab, {
      title: `${name} passes systemd-analyze verify`,
      file: join(units, name),
      check: verify,
      mistakes: own,
    })
}
