import assert from 'node:assert/strict'
import { join } from 'node:path'
import type { Container } from './container.ts'
import { newVolume, runImage, untilHealthy } from './engine.ts'
import { DOCKERFILE, type Image } from './image.ts'
import {
  assertKnownKeys,
  type Command,
  composeCommand,
  type Result,
  resultOf,
  stdoutOf,
  type Variables,
} from './programs.ts'
import type { Scene } from './scene.ts'
import type { Place } from './site.ts'

/** A service as `docker compose config` prints it. */
interface Service {
  readonly image: string
  readonly build?: { readonly context: string; readonly dockerfile: string }
  readonly entrypoint: Command | null
  readonly command: Command | null
  readonly environment?: Variables
  readonly depends_on?: Readonly<Record<string, { readonly condition: string }>>
  readonly network_mode?: string
  readonly expose?: readonly string[]
  readonly ports?: readonly {
    readonly host_ip?: string
    readonly published: string
    readonly target: number
  }[]
  readonly volumes: readonly {
    readonly source: string
    readonly target: string
    readonly read_only?: boolean
  }[]
  readonly read_only?: boolean
  readonly stop_grace_period?: string
}

const KEYS = [
  ...['image', 'build', 'entrypoint', 'command', 'environment', 'depends_on', 'network_mode', 'networks'],
  ...['expose', 'ports', 'volumes', 'read_only', 'stop_grace_period', 'cap_drop', 'security_opt'],
  // only Compose checks these
  ...['pull_policy', 'restart', 'healthcheck'],
]

/** Lets Compose check a file, and fill in its variables and anchors. */
export function composeConfig(file: string, env: Variables = {}): Promise<Result> {
  return resultOf([...(composeCommand() ?? []), '-f', file, 'config', '--format', 'json'], { env })
}

/** Runs the services of a compose file. */
export class ComposeProject {
  readonly services: Readonly<Record<string, Service>>
  readonly #scene: Scene
  readonly #image: Image
  readonly #volumes = new Map<string, string>()
  readonly #running = new Map<string, { container: Container; place: Place }>()

  private constructor(scene: Scene, image: Image, services: Readonly<Record<string, Service>>) {
    this.#scene = scene
    this.#image = image
    this.services = services
  }

  /** Does what `docker compose up --wait` does. */
  static async up(scene: Scene, file: string, env: Variables): Promise<ComposeProject> {
    const config = await composeConfig(join(scene.packageDir, 'deploy/compose', file), env)
    const { services } = JSON.parse(stdoutOf(config, 'docker compose config'))
    const project = new ComposeProject(scene, await scene.image(), services)
    project.#check()
    for (const name of project.#brokerNames) await project.#publish(name)
    await project.start()
    return project
  }

  /** The file that the service `secrets` has written. */
  get secretsFile(): string {
    return join(this.#volumes.get('secrets') ?? assert.fail('there is no volume secrets'), 'secrets.conf')
  }

  container(name: string): Container {
    return this.#running.get(name)?.container ?? assert.fail(`${name} does not run`)
  }

  /** Starts the services that do not run, each with a new address, and waits until all are healthy. */
  async start(): Promise<void> {
    for (const name of this.#preparingNames) {
      assert.equal(this.#service(name).network_mode, 'none')
      const container = this.#run(name, { network: ['unshare', '--net'], mounts: [] })
      assert.equal(await container.ended, 0, container.log)
    }
    for (const name of this.#brokerNames.filter((each) => !this.#running.has(each))) {
      const place = await this.#scene.site.add([`container-of-${name}`])
      this.#scene.site.name(name, place.address)
      this.#running.set(name, { container: this.#run(name, place), place })
    }
    for (const { container } of this.#running.values()) await untilHealthy(this.#image, container)
  }

  async kill(name: string): Promise<void> {
    await this.container(name).kill()
    await this.#remove(name)
  }

  /** Does what `docker compose stop` does. */
  async stop(): Promise<void> {
    const stop = async (name: string): Promise<void> => {
      const [, seconds] = /^(\d+)s$/.exec(this.#service(name).stop_grace_period ?? '10s') ?? assert.fail(name)
      await this.container(name).stop(this.#image.stopSignal, Number(seconds) * 1000)
      await this.#remove(name)
    }
    await Promise.all([...this.#running.keys()].map(stop))
  }

  /** The services that must have ended before others start. */
  get #preparingNames(): string[] {
    const all = Object.values(this.services).flatMap((each) => Object.entries(each.depends_on ?? {}))
    for (const [, { condition }] of all) assert.equal(condition, 'service_completed_successfully')
    return [...new Set(all.map(([name]) => name))]
  }

  get #brokerNames(): string[] {
    return Object.keys(this.services).filter((name) => !this.#preparingNames.includes(name))
  }

  #service(name: string): Service {
    return this.services[name] ?? assert.fail(`there is no service ${name}`)
  }

  #check(): void {
    const built = Object.values(this.services).find(({ build }) => build)
    assert.deepEqual(built?.build, { context: this.#scene.packageDir, dockerfile: DOCKERFILE })
    for (const [name, service] of Object.entries(this.services)) {
      assertKnownKeys(service, KEYS, `the service ${name}`)
      assert.equal(service.image, built?.image)
      assert.equal(service.read_only, true, `read_only of ${name}`)
    }
  }

  async #publish(name: string): Promise<void> {
    const { expose = [], ports = [] } = this.#service(name)
    const declared = [...this.#image.ports, ...expose.map(Number)]
    for (const { host_ip: host = '0.0.0.0', published, target } of ports) {
      assert.ok(declared.includes(target), `the container has no port ${target}`)
      await this.#scene.site.forward({ host, port: Number(published) }, () => {
        const place = this.#running.get(name)?.place
        return place && { host: place.address, port: target }
      })
    }
  }

  #run(name: string, { mounts, network }: Pick<Place, 'mounts' | 'network'>): Container {
    const { lab } = this.#scene
    const { command, entrypoint, environment: env = {}, volumes } = this.#service(name)
    const own = volumes.map(({ read_only: isReadOnly = false, source: volume, target }) => {
      const source = this.#volumes.get(volume) ?? newVolume(lab, this.#image, target)
      this.#volumes.set(volume, source)
      return { source, target, isReadOnly }
    })
    return runImage(lab, this.#image, {
      ...{ hostName: `container-of-${name}`, env, network, mounts: [...mounts, ...own] },
      ...{ entrypoint: entrypoint ?? undefined, command: command ?? undefined },
    })
  }

  async #remove(name: string): Promise<void> {
    const place = this.#running.get(name)?.place
    this.#running.delete(name)
    this.#scene.site.name(name, undefined)
    await place?.remove()
  }
}
