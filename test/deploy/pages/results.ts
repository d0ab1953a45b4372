import { addressesAt, checkProtocols } from '../protocol-checks.ts'
import type { Scene } from '../scene.ts'
import type { Server } from '../server.ts'

/** @param here the machine of the comment */
type ResultCheck = (scene: Scene, here: Server, all: ReadonlyMap<string, Server>) => Promise<void>

/** What `<!-- run: check NAME -->` runs. */
export const RESULT_CHECKS: Readonly<Record<string, ResultCheck>> = {
  /** A broker without users, at the usual ports of this machine. */
  'each-protocol': (scene, { name, network }) =>
    checkProtocols(scene, {
      ...{ where: `on ${name}`, network },
      ...{ addresses: addressesAt('127.0.0.1'), kafkaBrokers: ['127.0.0.1:9092'] },
    }),
}
