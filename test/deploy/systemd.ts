import assert from 'node:assert/strict'
import { chmodSync, chownSync, existsSync, mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Lab } from '../faults/lab.ts'
import { BASE_PATH } from './base-image.ts'
import { Container, type ContainerOptions } from './container.ts'
import { environmentOf, pairOf, userOf } from './image.ts'
import { type Command, stdoutOf } from './programs.ts'

type MachineOptions = Pick<ContainerOptions, 'hostName' | 'mounts' | 'network' | 'root'>

/** A mock of systemd. It runs a unit as the unit's user, lets it write only to its own folders, and never restarts it. */
export class Systemd {
  readonly #lab: Lab
  readonly #machine: MachineOptions
  readonly #services = new Map<string, Container>()

  constructor(lab: Lab, machine: MachineOptions) {
    this.#lab = lab
    this.#machine = machine
  }

  /** The latest process of a unit. */
  service(name: string): Container {
    return this.#services.get(name) ?? assert.fail(`${name} was not started`)
  }

  /** Does what `systemctl` does with these words. */
  async control(words: Command): Promise<void> {
    const [verb, ...names] = words.filter((word) => word !== '--now')
    if (verb === 'daemon-reload') return
    for (const name of names) {
      if (verb === 'start' || (verb === 'enable' && words.includes('--now'))) await this.#start(name)
      else if (verb === 'stop') await this.#stop(name)
      else if (verb === 'restart') await this.#stop(name).then(() => this.#start(name))
      else if (verb === 'reload') {
        const command = this.#unit(name)('ExecReload').replace('$MAINPID', '1').split(' ')
        stdoutOf(await this.service(name).exec(command), 'ExecReload')
      } else throw new Error(`test/deploy cannot run systemctl ${words.join(' ')}: add it`)
    }
  }

  async #start(name: string): Promise<void> {
    const setting = this.#unit(name)
    // a timer never fires here, but its service must exist
    if (name.endsWith('.timer')) return void this.#unit(name.replace('.timer', ''))
    if (this.#services.get(name)?.hasEnded === false) return
    const { mounts, root } = this.#machine
    const user = userOf({ root, user: setting('User') })
    const states = setting('StateDirectory')
      .split(' ')
      .map((folder) => `/var/lib/${folder}`)
    for (const path of states.map((folder) => join(root, folder))) {
      mkdirSync(path, { recursive: true })
      chownSync(path, user.uid, user.gids[0] ?? 0)
      chmodSync(path, setting('StateDirectoryMode'))
    }
    const writable = [...states, ...setting('ReadWritePaths', '').split(' ').filter(Boolean)]
    const isReadOnly = setting('ProtectSystem') === 'strict'
    const env = Object.fromEntries((setting('Environment', '').match(/\S+/g) ?? []).map(pairOf))
    const tmp = this.#lab.newDir('private-tmp')
    chmodSync(tmp, 0o1777)
    const service = new Container(this.#lab, {
      ...{ ...this.#machine, user, isReadOnly, workDir: setting('WorkingDirectory') },
      mounts: [
        ...mounts.map((mount) => ({ ...mount, isReadOnly: mount.isReadOnly || isReadOnly })),
        ...writable.map((target) => ({ source: join(root, target), target, isReadOnly: false })),
        { source: tmp, target: '/tmp', isReadOnly: false },
        { source: this.#lab.newDir('no-home'), target: '/root', isReadOnly: true },
      ],
      env: environmentOf({ root, user: setting('User'), env: { PATH: BASE_PATH, ...env } }),
      command: setting('ExecStart')
        .split(' ')
        .map((word) => word.replace(/\$\{(\w+)\}/g, (_, name) => env[name] ?? '')),
    })
    this.#services.set(name, service)
    if (setting('Type') === 'oneshot') assert.equal(await service.ended, 0, service.log)
  }

  async #stop(name: string): Promise<void> {
    await this.#services.get(name)?.stop('SIGTERM', Number(this.#unit(name)('TimeoutStopSec')) * 1000)
    this.#services.delete(name)
  }

  /** @returns a function that gives the settings of an installed unit */
  #unit(name: string): (key: string, fallback?: string) => string {
    const path = join(this.#machine.root, 'etc/systemd/system', name.includes('.') ? name : `${name}.service`)
    assert.ok(!existsSync(`${path}.d`), `test/deploy cannot run the drop-ins of ${name}: add them`)
    const unit = new Map(readFileSync(path, 'utf8').split('\n').map(pairOf))
    return (key, fallback) => unit.get(key) ?? fallback ?? assert.fail(`${name} has no ${key}`)
  }
}
