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
  /** Null for a variable that is only passed on, and not set. */
  readonly environment?: Readonly<Record<string, string | null>>
  readonly depends_on?: Readonly<Record<string, { readonly condition: string }>>
  readonly network_mode?: string
  readonly expose?: readonly string[]
  readonly ports?: readonly {
    readonly host_ip?: string
    readonly published: string
    readonly target: number
  }[]
  readonly volumes: readonly {
    readonly type: 'volume' | 'bind'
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

const NO_NETWORK = { network: ['unshare', '--net'], mounts: [] }

/** Lets Compose check and merge files, and fill in their variables and anchors. */
export function composeConfig(files: string | readonly string[], env: Variables = {}): Promise<Result> {
  const flags = [files].flat().flatMap((file) => ['-f', file])
  return resultOf([...(composeCommand() ?? []), ...flags, 'config', '--format', 'json'], { env })
}

interface Recipe {
  readonly image: Image
  readonly services: Readonly<Record<string, Service>>
}

/** Runs the services of a compose file. */
export class ComposeProject {
  readonly #scene: Scene
  #recipe: Recipe
  readonly #published = new Set<string>()
  readonly #helpers = new Map<string, Container>()
  readonly #volumes = new Map<string, string>()
  readonly #running = new Map<string, { container: Container; place: Place }>()

  private constructor(scene: Scene, recipe: Recipe) {
    this.#scene = scene
    this.#recipe = recipe
  }

  /**
   * Does what `docker compose up --wait` does.
   * @param files names in deploy/compose, joined by spaces
   */
  static async up(scene: Scene, files: string, env: Variables): Promise<ComposeProject> {
    const project = new ComposeProject(scene, await recipeOf(scene, files, env))
    await project.start()
    return project
  }

  /** Lets later starts use other files, also of another package. The volumes and the running containers stay. */
  async use(scene: Scene, files: string, env: Variables): Promise<void> {
    this.#recipe = await recipeOf(scene, files, env)
  }

  get services(): Recipe['services'] {
    return this.#recipe.services
  }

  get #image(): Image {
    return this.#recipe.image
  }

  /** The folder of a volume. */
  volume(name: string): string {
    return this.#volumes.get(name) ?? assert.fail(`there is no volume ${name}`)
  }

  /** The file that the service `secrets` has written. */
  get secretsFile(): string {
    return join(this.volume('secrets'), 'secrets.conf')
  }

  container(name: string): Container {
    return (
      this.#running.get(name)?.container ?? this.#helpers.get(name) ?? assert.fail(`${name} does not run`)
    )
  }

  /** Starts the services that do not run, each with a new address, and waits until all are healthy. */
  async start(): Promise<void> {
    for (const name of this.#preparingNames) {
      assert.equal(this.#service(name).network_mode, 'none')
      const container = this.#run(name, NO_NETWORK)
      assert.equal(await container.ended, 0, container.log)
    }
    for (const name of this.#brokerNames.filter((each) => !this.#running.has(each))) {
      await this.#publish(name)
      const place = await this.#scene.site.add([`container-of-${name}`])
      this.#scene.site.name(name, place.address)
      this.#running.set(name, { container: this.#run(name, place), place })
    }
    for (const { container } of this.#running.values()) await untilHealthy(this.#image, container)
    for (const [name, { network_mode: mode }] of Object.entries(this.services))
      if (mode === 'none' && !this.#preparingNames.includes(name) && !this.#helpers.has(name))
        this.#helpers.set(name, this.#run(name, NO_NETWORK))
  }

  async kill(name: string): Promise<void> {
    await this.container(name).kill()
    await this.#remove(name)
  }

  /** Does what `docker compose stop` does. */
  async stop(names: readonly string[] = [...this.#running.keys()]): Promise<void> {
    const stop = async (name: string): Promise<void> => {
      const [, seconds] = /^(\d+)s$/.exec(this.#service(name).stop_grace_period ?? '10s') ?? assert.fail(name)
      await this.container(name).stop(this.#image.stopSignal, Number(seconds) * 1000)
      await this.#remove(name)
    }
    await Promise.all(names.map(stop))
  }

  /** The services that must have ended before others start. */
  get #preparingNames(): string[] {
    const all = Object.values(this.services).flatMap((each) => Object.entries(each.depends_on ?? {}))
    for (const [, { condition }] of all) assert.equal(condition, 'service_completed_successfully')
    return [...new Set(all.map(([name]) => name))]
  }

  get #brokerNames(): string[] {
    return Object.keys(this.services).filter((name) => this.#service(name).network_mode !== 'none')
  }

  #service(name: string): Service {
    return this.services[name] ?? assert.fail(`there is no service ${name}`)
  }

  async #publish(name: string): Promise<void> {
    const { expose = [], ports = [] } = this.#service(name)
    const declared = [...this.#image.ports, ...expose.map(Number)]
    for (const { host_ip: host = '0.0.0.0', published, target } of ports) {
      assert.ok(declared.includes(target), `the container has no port ${target}`)
      if (this.#published.has(published)) continue
      this.#published.add(published)
      await this.#scene.site.forward({ host, port: Number(published) }, () => {
        const place = this.#running.get(name)?.place
        return place && { host: place.address, port: target }
      })
    }
  }

  #run(name: string, { mounts, network }: Pick<Place, 'mounts' | 'network'>): Container {
    const { lab } = this.#scene
    const { command, entrypoint, environment = {}, volumes } = this.#service(name)
    const env = Object.fromEntries(
      Object.entries(environment).flatMap(([key, value]) => (value === null ? [] : [[key, value]])),
    )
    const own = volumes.map(({ read_only: isReadOnly = false, source: volume, target, type }) => {
      if (type === 'bind') return { source: volume, target, isReadOnly }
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

async function recipeOf({ image, packageDir }: Scene, files: string, env: Variables): Promise<Recipe> {
  const paths = files.split(' ').map((file) => join(packageDir, 'deploy/compose', file))
  const config = stdoutOf(await composeConfig(paths, env), 'docker compose config')
  const { services }: Pick<Recipe, 'services'> = JSON.parse(config)
  const built = Object.values(services).find(({ build }) => build)
  assert.deepEqual(built?.build, { context: packageDir, dockerfile: DOCKERFILE })
  for (const [name, service] of Object.entries(services)) {
    assertKnownKeys(service, KEYS, `the service ${name}`)
    assert.equal(service.image, built?.image)
    assert.equal(service.read_only, true, `read_only of ${name}`)
  }
  return { image: await image(), services }
}
