import assert from 'node:assert/strict'
import { mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Lab } from '../faults/lab.ts'
import { BASE_PATH, makeBaseImage, registryAccess } from './base-image.ts'
import { copyBuildContext } from './build-context.ts'
import { Container, type Mount, type User } from './container.ts'
import { type Command, run, WITH_REGISTRY } from './programs.ts'

export const DOCKERFILE = 'deploy/container/Dockerfile'

/** The result of a stage of a Dockerfile. */
export interface Image {
  readonly root: string
  readonly mounts: readonly Mount[]
  readonly env: Record<string, string>
  readonly volumes: string[]
  readonly ports: number[]
  /** As in the instruction USER. */
  user: string
  workDir: string
  entrypoint: Command
  command: Command
  healthCheck: Command
  stopSignal: NodeJS.Signals
}

/** Runs the instructions of the Dockerfile in a clone or a package. It knows the forms that this file uses. */
export class ImageBuild {
  /** The files that .dockerignore lets in. */
  readonly contextFiles: readonly string[]
  readonly #lab: Lab
  readonly #folder: string
  readonly #context: string
  readonly #stages = new Map<string, Image>()
  readonly #arguments = new Map<string, string>()

  constructor(lab: Lab, folder: string) {
    this.#lab = lab
    this.#folder = folder
    this.#context = lab.newDir('context')
    this.contextFiles = copyBuildContext(folder, this.#context)
  }

  async run(): Promise<Image> {
    const text = readFileSync(join(this.#folder, DOCKERFILE), 'utf8')
    const lines = text.replace(/^#.*$/gm, '').replaceAll('\\\n', '').split('\n')
    let image: Image | undefined
    for (const line of lines.filter((each) => each.trim() !== '')) {
      const [name = '', rest = ''] = line.split(/ +(.*)/, 2)
      if (name === 'ARG') this.#arguments.set(...pairOf(rest))
      else if (name === 'FROM') image = this.#from(rest)
      else if (!image) throw new Error(`${name} is before FROM`)
      else if (name === 'COPY') await this.#copy(image, rest)
      else if (name === 'RUN') await this.#runStep(image, rest)
      else describe(image, name, rest)
    }
    return image ?? assert.fail('the Dockerfile has no FROM')
  }

  #from(text: string): Image {
    const [base = '', , name = ''] = text.split(' ')
    const baseName = base.replace(/\$\{(\w+)\}/, (_, argument) => this.#arguments.get(argument) ?? '')
    assert.match(baseName, /^node:\d+-slim$/, 'the base image for which the test has a stand-in')
    const root = this.#lab.newDir('stage')
    const image: Image = {
      ...{ root, mounts: makeBaseImage(root), env: { PATH: BASE_PATH }, volumes: [], ports: [] },
      ...{ user: 'root', workDir: '/', entrypoint: [], command: [], healthCheck: [], stopSignal: 'SIGTERM' },
    }
    this.#stages.set(name, image)
    return image
  }

  async #copy(image: Image, text: string): Promise<void> {
    const words = text.split(/ +/)
    const flags = new Map(words.filter((word) => word.startsWith('--')).map(pairOf))
    const [source = '', target = ''] = words.slice(flags.size)
    assert.equal(words.length, flags.size + 2, `COPY of one folder: ${text}`)
    const stage = flags.get('--from')
    const from = stage === undefined ? this.#context : (this.#stages.get(stage)?.root ?? assert.fail(stage))
    const path = join(image.root, target)
    mkdirSync(path, { recursive: true })
    await run(['cp', '-a', `${join(from, source)}/.`, path])
    const { gids, uid } = userOf({ root: image.root, user: flags.get('--chown') ?? '0:0' })
    await run(['chown', '-hR', `${uid}:${gids[0]}`, path])
  }

  async #runStep(image: Image, script: string): Promise<void> {
    const registry = registryAccess(this.#lab.newDir('names'))
    const step = new Container(this.#lab, {
      ...{ hostName: 'build', root: image.root, isReadOnly: false, workDir: image.workDir },
      user: userOf(image),
      mounts: [...image.mounts, ...registry.mounts],
      env: { ...environmentOf(image), ...registry.env },
      command: ['/bin/sh', '-c', script],
      network: WITH_REGISTRY,
    })
    assert.equal(await step.ended, 0, `RUN ${script}\n${step.log.slice(-2000)}`)
  }
}

/** The ids for `name`, `name:group` or `uid:gid`. */
export function userOf({ root, user }: Pick<Image, 'root' | 'user'>): User {
  const [name = '', group] = user.split(':')
  const entry = entryOf(root, 'passwd', name)
  const gid = group === undefined ? (entry?.[3] ?? 0) : (entryOf(root, 'group', group)?.[2] ?? group)
  return { uid: Number(entry?.[2] ?? name), gids: [Number(gid)] }
}

/** An engine adds HOME, which is / for a user that the image does not list. */
export function environmentOf({
  env,
  root,
  user,
}: Pick<Image, 'env' | 'root' | 'user'>): Record<string, string> {
  return { HOME: entryOf(root, 'passwd', user.replace(/:.*/, ''))?.[5] ?? '/', ...env }
}

function entryOf(root: string, file: 'passwd' | 'group', nameOrId: string): string[] | undefined {
  const lines = readFileSync(join(root, 'etc', file), 'utf8').split('\n')
  return lines.map((line) => line.split(':')).find(([name, , id]) => name === nameOrId || id === nameOrId)
}

/** Applies an instruction that changes no file. */
function describe(image: Image, name: string, text: string): void {
  const words = text.split(/ +/)
  if (name === 'ENV') Object.assign(image.env, Object.fromEntries(words.map(pairOf)))
  else if (name === 'USER') image.user = text
  else if (name === 'WORKDIR') image.workDir = text
  else if (name === 'VOLUME') image.volumes.push(...words)
  else if (name === 'EXPOSE') image.ports.push(...words.map(Number))
  else if (name === 'STOPSIGNAL') image.stopSignal = text as NodeJS.Signals
  else if (name === 'ENTRYPOINT') image.entrypoint = JSON.parse(text)
  else if (name === 'CMD') image.command = JSON.parse(text)
  else if (name === 'HEALTHCHECK') image.healthCheck = JSON.parse(text.replace(/^.*?CMD /, ''))
  else throw new Error(`test/deploy cannot run the instruction ${name}: add it`)
}

/** The parts of `name=value`. */
export function pairOf(word: string): [name: string, value: string] {
  const [name = '', value = ''] = word.split(/=(.*)/, 2)
  return [name, value]
}
