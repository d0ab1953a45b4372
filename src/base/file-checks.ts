import type { FileCatalogue } from './file-catalogue.ts'
import type { Host } from './host.ts'
import type { ReadSteps } from './steps.ts'
import { StateFile } from './store-file.ts'

type RepairHost = Pick<Host, 'disk' | 'fileRepairs' | 'log'>

/** The NameServer's folder. The broker does not repair it: the NameServer, possibly another process, does. */
const NAMESRV_DIR = 'namesrv/'

/** Repairs a store's state files from their twins, and twins from their files. The caller must own the store. */
export function* repairStateFiles(host: RepairHost, rootDir: string, files: FileCatalogue): ReadSteps {
  for (const file of files.all)
    if (file instanceof StateFile && !file.path.startsWith(NAMESRV_DIR))
      yield { bytes: file.in(host.disk, rootDir).repair(host) }
}

/** Deletes a file that fails the `check` of its folder. Its owner builds it again, or a follower copies it. */
export function* deleteIfDamaged(
  { disk, log }: RepairHost,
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

/** Returns the background scrub task for the state files, and for the folders that have a `check`. */
export function fileScrub(
  host: RepairHost,
  rootDir: string,
  files: FileCatalogue,
): { name: string; check(): ReadSteps } {
  return {
    name: 'files',
    *check() {
      yield* repairStateFiles(host, rootDir, files)
      for (const file of files.all)
        if (file instanceof StateFile && file.rules.repairedFrom === 'log')
          file.in(host.disk, rootDir).dropIfDamaged(host.log)
      for (const folder of files.all.filter(({ rules }) => rules.check))
        for (const name of host.disk.listSync(folder.pathIn(rootDir)))
          yield* deleteIfDamaged(host, rootDir, files, folder.pattern + name)
    },
  }
}
