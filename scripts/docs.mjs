// Writes the generated pages of docs/, which test/reference-docs.test.ts compares with the code.
// `npm run docs -- api` writes the API reference instead, and `-- site` the manual as a static site.
import { writeFileSync } from 'node:fs'
import { writeSummaries } from '../dist/bench/summary/summaries.js'
import { clientOptionsDoc } from '../dist/scripts/docs/client-options-doc.js'
import { compatibilityDoc } from '../dist/scripts/docs/compatibility-doc.js'
import { errorsDoc, settingsDoc } from '../dist/scripts/docs/reference-docs.js'
import { storeFilesDoc } from '../dist/scripts/docs/store-files-doc.js'
import { verbsDoc } from '../dist/scripts/docs/verbs-doc.js'
import { extendLists } from '../dist/test/public/published.js'
import { supportedRequests } from '../dist/test/supported-requests.js'

const [, , name] = process.argv
if (name === 'api') await import('./docs-api.mjs')
else if (name === 'site') await import('./docs-site.mjs')
else if (name !== undefined) {
  process.stderr.write(`There are no docs ${name}. Names: api, site; without a name, the pages of docs/.\n`)
  process.exitCode = 2
} else {
  writeFileSync('docs/reference/settings.md', settingsDoc())
  writeFileSync('docs/reference/errors.md', errorsDoc())
  writeFileSync('docs/reference/compatibility.md', compatibilityDoc(await supportedRequests()))
  writeFileSync('docs/reference/verbs.md', verbsDoc())
  writeFileSync('docs/reference/client-options.md', clientOptionsDoc())
  writeFileSync('docs/reference/store-files.md', storeFilesDoc())
  writeSummaries()
  // what has been published since: test/public/published.test.ts fails when any of it disappears
  await extendLists()
}
