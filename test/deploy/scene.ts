import type { Lab } from '../faults/lab.ts'
import type { Image } from './image.ts'
import type { Site } from './site.ts'

/** What the checks of a recipe work with. */
export interface Scene {
  readonly lab: Lab
  readonly site: Site
  readonly isShort: boolean
  /** The file of `npm pack`. */
  readonly tarball: string
  /** Its content, as in node_modules/ternmq. The recipes are read there. */
  readonly packageDir: string
  /** The image from `packageDir`, built at the first call. */
  image(): Promise<Image>
  /** The same with the package of the previous release. */
  previous(): Promise<Scene>
}
