import type { FileCatalogue } from './file-catalogue.ts'
import type { Host } from './host.ts'
import type { ReadSteps } from './steps.ts'
import { StateFile } from './store-file.ts'

type Parts = Pick<Host, 'disk' | 'fileRepairs' | 'log'>

/** A NameServer repairs its own files: it can be another process in the same folder. */
const NAMESRV_DIR = 'namesrv/'

/** Repairs the state files of a store from their twins, and the reverse. The caller must own the store. */
export function* mendStateFiles(host: Parts, rootDir: string, files: FileCatalogue): ReadSteps {
  for (const file of files.all)
    if (file instanceof StateFile && !file.path.startsWith(NAMESRV_DIR))
      yield { bytes: file.in(host.disk, rootDir).mend(host) }
}

/** Deletes a file that fails the `check` of its folder. Its owner builds it again, or a follower copies it. */
export function* dropIfDamaged(
  { disk, log }: Parts,
  rootDir: string,
  files: FileCatalogue,
  name: string,
): ReadSteps {
  const check = files.find(name)?.rules.check
  const path = `${rootDir}/${name}`
  if (!check || (yield* check(disk, path)) || !disk.statSync(path)) return
  log.error({ path }, 'the file does not match its checksums; deleting it, as it follows from the log')
  disk.unlinkSync(path)
}

/** The scrubber's check of the state files, and of the folders that have a `check`. */
export function fileScrub(
  host: Parts,
  rootDir: string,
  files: FileCatalogue,
): { name: string; check(): ReadSteps } {
  return {
    name: 'files',
    *check() {
      yield* mendStateFiles(host, rootDir, files)
      for (const file of files.all)
        if (file instanceof StateFile && file.rules.repairedFrom === 'log')
          file.in(host.disk, rootDir).dropIfDamaged(host.log)
      for (const folder of files.all.filter(({ rules }) => rules.check))
        for (const name of host.disk.listSync(folder.pathIn(rootDir)))
          yield* dropIfDamaged(host, rootDir, files, folder.pattern + name)
    },
  }
}
