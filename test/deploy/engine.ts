import { chmodSync, chownSync, existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { Lab } from '../faults/lab.ts'
import { Container, type ContainerOptions } from './container.ts'
import { environmentOf, type Image, userOf } from './image.ts'
import { type Command, until } from './programs.ts'
import { untilSuccess } from './traffic.ts'

/** What a recipe may set for a container of an image. */
export interface RunOptions
  extends Pick<ContainerOptions, 'hostName' | 'mounts' | 'network'>,
    Partial<Pick<ContainerOptions, 'env' | 'user'>> {
  readonly entrypoint?: Command | undefined
  readonly command?: Command | undefined
}

/** Starts a container with a read-only root. As in Docker, another entry point drops the command of the image. */
export function runImage(lab: Lab, image: Image, options: RunOptions): Container {
  const { command, entrypoint, env, hostName, mounts, network, user = userOf(image) } = options
  return new Container(lab, {
    ...{ hostName, network, user, root: image.root, isReadOnly: true, workDir: image.workDir },
    mounts: [...image.mounts, ...mounts],
    env: { ...environmentOf(image), HOSTNAME: hostName, ...env },
    command: [...(entrypoint ?? image.entrypoint), ...(command ?? (entrypoint ? [] : image.command))],
  })
}

/** Creates a volume. As in Docker, it gets the owner and the mode of the folder in the image. */
export function newVolume(lab: Lab, image: Image, target: string): string {
  const folder = lab.newDir('volume')
  if (!existsSync(join(image.root, target))) return folder
  const { gid, mode, uid } = statSync(join(image.root, target))
  chownSync(folder, uid, gid)
  chmodSync(folder, mode)
  return folder
}

/** Waits until the health check of the image succeeds. */
export async function untilHealthy(image: Image, container: Container): Promise<void> {
  const { hostName } = container.options
  // each check starts Node.js
  await untilStarted(container)
  await untilSuccess(() => container.exec(image.healthCheck), `the health check of ${hostName}`)
}

export function untilStarted(container: Container): Promise<void> {
  const hasStarted = (): boolean => {
    container.assertRunning()
    return container.log.includes('"startMs"')
  }
  return until(hasStarted, `the start of ${container.options.hostName}`)
}
