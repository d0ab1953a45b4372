// Runs several test files in this process, one after the other. See test.mjs.
import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import { after, describe } from 'node:test'

const EXIT_MS_MAX = 15_000

const require = createRequire(import.meta.url)

/** Makes a suite of each file, so that its hooks apply to its own tests only. */
export function runFiles(files, fileMsMax = Number.POSITIVE_INFINITY) {
  for (const file of files) {
    describe(file, { timeout: fileMsMax }, () => {
      // unlike `import`, this adds the tests before the suite is complete
      require(resolve(file))
      if (file === files.at(-1)) after(() => setTimeout(endAnyway, EXIT_MS_MAX, files).unref())
    })
  }
}

/** A timer or socket that a test has left open would stop the whole run without a word. */
function endAnyway(files) {
  const open = process.getActiveResourcesInfo().filter((kind) => kind !== 'PipeWrap')
  process.stderr.write(
    `Warning: a test has left ${open.join(', ')} open. Run these files alone: ${files.join(' ')}\n`,
  )
  process.exit()
}
