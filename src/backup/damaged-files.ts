import { basename } from 'node:path'
import { MqError } from '../base/errors.ts'
import type { FileCatalogue } from '../base/file-catalogue.ts'
import type { Disk } from '../base/host.ts'
import { runToEnd } from '../base/steps.ts'
import { StateFile } from '../base/store-file.ts'
import { readOrEmptyIfDamaged } from '../base/twin.ts'
import { TwinnedFile, type TwinnedRead, twinPathOf } from '../base/twinned-file.ts'
import { longerTwins } from '../broker/tables/metadata/journal-twins.ts'
import { JsonFields } from '../protocol/json/json-fields.ts'
import { JOURNAL_FOLDER, TWINS_FOLDER } from '../store/files/store-layout.ts'

export interface IntactSubstitute {
  readonly content: Buffer
  readonly fault: string
}

const REPAIRED_FROM_TWIN_TEXT = 'The backup has the intact content, from its twin'

/**
 * Returns the intact content of damaged files that a broker start would repair from their twins.
 * @param all all paths below the store, including those that backups leave out
 */
export function substitutesIn(
  disk: Disk,
  rootDir: string,
  catalogue: FileCatalogue,
  all: readonly string[],
): Map<string, IntactSubstitute> {
  const substitutes = new Map<string, IntactSubstitute>()
  const check = (path: string, twin: string): void => {
    const file = new TwinnedFile(disk, `${rootDir}/${path}`, { twinPath: `${rootDir}/${twin}` })
    if (catalogue.backupPolicyOf(path) === 'leftOut' || runToEnd(file.twin.matches(file.path))) return
    const declared = catalogue.find(path)
    try {
      const { found, verdict } =
        declared instanceof StateFile ? declared.in(disk, rootDir).inspect() : read(file)
      if (found && verdict?.kind === 'damaged')
        substitutes.set(path, {
          content: found.content,
          fault: `it ${verdict.reason}. ${REPAIRED_FROM_TWIN_TEXT}`,
        })
    } catch (error) {
      if (!(error instanceof MqError)) throw error
      substitutes.set(path, {
        content: readOrEmptyIfDamaged(disk, file.path) ?? Buffer.alloc(0),
        fault: error.message,
      })
    }
  }
  // Collect every folder that has twin copies. There can be several, as the user tables have their own.
  const roots = new Set<string>()
  for (const twin of all) {
    const at = twin.indexOf(TWINS_FOLDER.pattern)
    if (at >= 0) roots.add(twin.slice(0, at))
    if (at >= 0 && twin.endsWith('.json')) check(`${twin.slice(0, at)}config/${basename(twin)}`, twin)
    if (twin.endsWith(twinPathOf(''))) check(twin.slice(0, -twinPathOf('').length), twin)
  }
  for (const root of roots)
    for (const [name, content] of longerTwins(disk, `${rootDir}/${root}`.slice(0, -1)))
      substitutes.set(root + JOURNAL_FOLDER.pattern + name, {
        content,
        fault: `it lacks lines. ${REPAIRED_FROM_TWIN_TEXT}`,
      })
  return substitutes
}

function read(file: TwinnedFile): TwinnedRead<unknown> {
  return runToEnd(
    file.readInSteps(function* (content) {
      if (file.path.endsWith('.json')) yield* JsonFields.ofFileInSteps(content, 'the table')
    }),
  )
}
