import { execFileSync } from 'node:child_process'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { closeSync, ftruncateSync, openSync, writeFileSync, writeSync } from 'node:fs'
import { connect, createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import type { Endpoint } from '#ternmq/base/host.ts'
import { HUB, type Machine, Network } from '../faults/cluster/network.ts'
import type { Lab } from '../faults/lab.ts'
import type { Mount } from './container.ts'
import { type Command, run } from './programs.ts'

/** A hosts file is rewritten in place with this size, so that no reader finds it empty. */
const HOSTS_BYTES = 4096

/** The network of a container. */
export interface Place {
  readonly address: string
  readonly network: Command
  /** Its /etc/hosts and /etc/resolv.conf. */
  readonly mounts: readonly Mount[]
  /** Takes it off the network. Packets to its address then vanish. */
  remove(): Promise<void>
}

/**
 * The network of an engine: a bridge, names, and forwarded ports. Names are in hosts files. For all others, the DNS
 * server does not respond, as for a stopped container on a machine that is offline.
 */
export class Site {
  readonly #lab: Lab
  readonly #network: Network
  readonly #resolverPath: string
  readonly #names = new Map<string, string>()
  /** Hosts files, with the lines that only they have. */
  readonly #files = new Map<string, string>()

  constructor(lab: Lab) {
    this.#lab = lab
    this.#network = new Network(lab.cleanup)
    this.#resolverPath = join(lab.dir, 'resolv.conf')
    writeFileSync(this.#resolverPath, `nameserver ${HUB.host}\noptions timeout:4 attempts:1\n`)
    createSocket('udp4').bind(53, HUB.host).unref()
    // for the clients of the test, which has its own mounts
    execFileSync('mount', ['--bind', this.#newHostsFile(lab.dir, ''), '/etc/hosts'])
    execFileSync('mount', ['--bind', this.#resolverPath, '/etc/resolv.conf'])
  }

  /** Gives the test the names of the machine back. */
  close(): void {
    execFileSync('umount', ['/etc/hosts', '/etc/resolv.conf'])
  }

  /**
   * @param ownNames names that the container knows for itself, whatever DNS says
   * @param given an address in another network, which only other places of its /24 reach
   */
  async add(ownNames: readonly string[], given?: string): Promise<Place> {
    const machine: Machine = await this.#network.add()
    const { device, host, prefix: network = [] } = machine
    const address = given ?? host
    if (given) {
      await run([...network, 'ip', 'address', 'flush', 'dev', device])
      await run([...network, 'ip', 'address', 'add', `${given}/24`, 'dev', device])
    }
    const hosts = this.#newHostsFile(this.#lab.newDir('hosts'), `${address} ${ownNames.join(' ')}\n`)
    const mounts = [
      { source: hosts, target: '/etc/hosts', isReadOnly: true },
      { source: this.#resolverPath, target: '/etc/resolv.conf', isReadOnly: true },
    ]
    const remove = async (): Promise<void> => {
      this.#files.delete(hosts)
      await run([...network, 'ip', 'link', 'set', 'dev', device, 'down'])
    }
    this.#lab.cleanup.after(() => void this.#files.delete(hosts))
    return { address, network, mounts, remove }
  }

  /** Lets a name resolve, until the next cleanup. Without an address, it no longer does. */
  name(name: string, address: string | undefined): void {
    if (address === undefined) this.#names.delete(name)
    else {
      this.#names.set(name, address)
      this.#lab.cleanup.after(() => this.name(name, undefined))
    }
    for (const path of this.#files.keys()) this.#write(path)
  }

  /** Passes connections on until the next cleanup, as a published port does. Without a target, it closes them. */
  async forward(at: Endpoint, target: () => Endpoint | undefined): Promise<void> {
    const sockets = new Set<Socket>()
    const pass = (from: Socket, to: Socket): void => {
      sockets.add(from)
      from.pipe(to)
      from.on('error', () => to.destroy())
      from.on('close', () => {
        sockets.delete(from)
        to.end()
      })
    }
    const server = createServer({ noDelay: true }, (outer) => {
      const to = target()
      if (!to) return void outer.destroy()
      const inner = connect({ ...to, noDelay: true })
      pass(outer, inner)
      pass(inner, outer)
    })
    await once(server.listen(at), 'listening')
    this.#lab.cleanup.after(() => {
      server.close()
      for (const socket of sockets) socket.destroy()
    })
  }

  #newHostsFile(folder: string, ownLines: string): string {
    const path = join(folder, 'hosts')
    writeFileSync(path, '')
    this.#files.set(path, ownLines)
    this.#write(path)
    return path
  }

  #write(path: string): void {
    const lines = [...this.#names].map(([name, address]) => `${address} ${name}\n`)
    const text = `127.0.0.1 localhost\n${this.#files.get(path)}${lines.join('')}`
    const file = openSync(path, 'r+')
    writeSync(file, text.padEnd(HOSTS_BYTES, '\n'), 0)
    ftruncateSync(file, HOSTS_BYTES)
    closeSync(file)
  }
}
