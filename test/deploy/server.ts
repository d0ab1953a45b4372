import assert from 'node:assert/strict'
import { once } from 'node:events'
import { copyFileSync, existsSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { basename, join, resolve } from 'node:path'
import { json } from 'node:stream/consumers'
import { messageOf } from '#ternmq/base/errors.ts'
import { BASE_PATH, makeBaseImage, NPM, registryAccess } from './base-image.ts'
import { type CloneState, makeClone, type WorkFolder } from './clone.ts'
import { Container, type Mount } from './container.ts'
import { type Command, run, stdoutOf, until, WITH_REGISTRY } from './programs.ts'
import type { Scene } from './scene.ts'
import type { Place } from './site.ts'
import { Systemd } from './systemd.ts'

const SOCKET = '/run/test.sock'

/** A program that lets the test do its work. */
const STAND_IN = `#!/usr/local/bin/node
require('node:http').request({ socketPath: '${SOCKET}', method: 'POST' }, (response) => {
  process.exitCode = response.statusCode === 200 ? 0 : 1
  response.pipe(process.stdout)
}).end(JSON.stringify({ words: process.argv.slice(1), folder: process.cwd() }))
`

/** Only installations reach the registry. */
const NPM_SCRIPT = `#!/bin/sh
case $1 in install | i | ci) exec npm-online "$@" ;; esac
exec node ${NPM}/bin/npm-cli.js "$@"
`

const INIT = `mkdir -p /dev/pts && mount -t devpts -o newinstance devpts /dev/pts
ln -s pts/ptmx /dev/ptmx && ln -s /proc/self/fd /dev/fd && ln -s fd/0 /dev/stdin
echo booted
sleep infinity & wait`

/** What the programs in /usr need of /etc. */
const SHARED_SETTINGS = /^(alternatives|ld\.so\.cache|ssl|java-.*)$/

/**
 * A Linux machine with Node.js and the programs in /usr of this one. The packed package is in the home folder of
 * root. `systemctl` and `scp` are stand-ins.
 */
export class Server {
  readonly name: string
  readonly root: string
  readonly address: string
  readonly network: Command
  /** Its process 1. Commands run there as root. */
  readonly init: Container
  readonly systemd: Systemd
  readonly #scene: Scene
  readonly #mounts: readonly Mount[]
  readonly #others: ReadonlyMap<string, Server>

  private constructor(
    scene: Scene,
    name: string,
    root: string,
    place: Place,
    others: ReadonlyMap<string, Server>,
    work?: WorkFolder,
  ) {
    this.name = name
    this.root = root
    this.address = place.address
    this.network = place.network
    this.#scene = scene
    this.#others = others
    this.#mounts = [...makeRoot(scene, root), ...(work?.mounts ?? [])]
    const options = {
      ...{ hostName: name, root: this.root, network: place.network },
      mounts: [...this.#mounts, ...place.mounts],
    }
    this.init = new Container(scene.lab, {
      ...{ ...options, isReadOnly: false, user: { uid: 0, gids: [0] }, workDir: work?.path ?? '/root' },
      env: {
        PATH: BASE_PATH,
        HOME: '/root',
        LANG: 'C.UTF-8',
        TERM: 'xterm',
        npm_config_update_notifier: 'false',
        ...work?.env,
      },
      command: ['bash', '-ec', INIT],
    })
    this.systemd = new Systemd(scene.lab, options)
  }

  /**
   * @param address default: one that the test reaches
   * @param others the machines that `scp` reaches
   * @param clone gives it a clone, in which its commands begin
   */
  static async start(
    scene: Scene,
    name: string,
    address?: string,
    others: ReadonlyMap<string, Server> = new Map(),
    clone?: CloneState,
  ): Promise<Server> {
    const place = await scene.site.add([name], address)
    scene.site.name(name, place.address)
    const root = scene.lab.newDir(name)
    const server = new Server(
      scene,
      name,
      root,
      place,
      others,
      clone && (await makeClone(scene, root, clone)),
    )
    await server.#serveStandIns()
    await until(() => server.init.hasEnded || server.init.log.includes('booted'), `the start of ${name}`)
    server.init.assertRunning()
    return server
  }

  /** Runs commands as root, in its home folder. @returns their output */
  async run(...lines: string[]): Promise<string> {
    return stdoutOf(await this.init.exec(['bash', '-ec', lines.join('\n')]), lines[0] ?? '')
  }

  async #serveStandIns(): Promise<void> {
    const listener = createServer(async (request, response) => {
      const { folder, words } = (await json(request)) as { folder: string; words: Command }
      await this.#standIn(words, folder).then(
        (output) => response.end(output),
        (error) => response.writeHead(500).end(`${messageOf(error)}\n`),
      )
    })
    await once(listener.listen(join(this.root, SOCKET)), 'listening')
    this.#scene.lab.cleanup.after(() => void listener.close())
  }

  async #standIn([program = '', ...words]: Command, folder: string): Promise<string> {
    if (basename(program) === 'npm-online') return this.#install(words, folder)
    await (basename(program) === 'scp' ? this.#copy(words, folder) : this.systemd.control(words))
    return ''
  }

  async #install(words: Command, workDir: string): Promise<string> {
    const { lab } = this.#scene
    const registry = registryAccess(lab.newDir('names'))
    const cache = (await run(['npm', 'config', 'get', 'cache'])).trim()
    const { env } = this.init.options
    const npm = new Container(lab, {
      ...{ ...this.init.options, workDir, network: WITH_REGISTRY },
      mounts: [
        ...this.#mounts,
        ...registry.mounts,
        { source: cache, target: '/root/.npm', isReadOnly: false },
      ],
      env: { ...env, ...registry.env, npm_config_prefer_offline: 'true', npm_config_audit: 'false' },
      command: ['node', `${NPM}/bin/npm-cli.js`, ...words],
    })
    assert.equal(await npm.ended, 0, npm.log)
    return npm.log
  }

  async #copy(words: Command, folder: string): Promise<void> {
    const pathOf = (word: string): string => {
      const [, host, path = word] = /^(?:root@)?([\w.-]+):(.*)$/.exec(word) ?? []
      if (host === undefined) return join(this.root, resolve(folder, path))
      const other = [...this.#others.values()].find(({ address, name }) => [address, name].includes(host))
      return join(other?.root ?? assert.fail(`scp: there is no machine ${host}`), resolve('/root', path))
    }
    await run(['cp', ...words.map((word) => (/^-[rp]+$/.test(word) ? word : pathOf(word)))])
  }
}

/** @returns the mounts that the root needs */
function makeRoot({ lab, tarball }: Scene, root: string): Mount[] {
  const base = makeBaseImage(root)
  for (const folder of ['run', 'opt', 'var/lib', 'etc/systemd/system'])
    mkdirSync(join(root, folder), { recursive: true })
  symlinkSync('usr/sbin', join(root, 'sbin'))
  copyFileSync(tarball, join(root, 'root', basename(tarball)))
  const local = lab.newDir('local')
  for (const folder of ['bin', 'lib/node_modules/npm']) mkdirSync(join(local, folder), { recursive: true })
  const programs = { node: '', npm: NPM_SCRIPT, 'npm-online': STAND_IN, scp: STAND_IN, systemctl: STAND_IN }
  for (const [name, text] of Object.entries(programs))
    writeFileSync(join(local, 'bin', name), text, { mode: 0o755 })
  symlinkSync(`${NPM}/bin/npx-cli.js`, join(local, 'bin/npx'))
  const settings = readdirSync('/etc').flatMap((name) => (SHARED_SETTINGS.test(name) ? `/etc/${name}` : []))
  const shared = ['/usr', '/dev/tty', ...settings].filter((path) => existsSync(path))
  return [
    ...shared.map((path) => ({ source: path, target: path, isReadOnly: true })),
    { source: local, target: '/usr/local', isReadOnly: false },
    ...base,
  ]
}
