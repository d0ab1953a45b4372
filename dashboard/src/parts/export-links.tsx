import { Button } from '@mantine/core'
import { Download } from 'lucide-react'
import type { ReactNode } from 'react'
import { type Input, urlOf } from '../api/http.ts'
import { t } from '../text/language.ts'

/** Downloads the rows of a verb. The server writes the files, so their size does not matter here. */
export function ExportLinks({ verb, input }: { readonly verb: string; readonly input: Input }): ReactNode {
  return ['CSV', 'NDJSON'].map((format) => (
    <Button
      key={format}
      component="a"
      download
      href={urlOf(verb, input, `.${format.toLowerCase()}`)}
      variant="default"
      size="compact-sm"
      leftSection={<Download size={14} />}
      aria-label={t('Export as {format}', { format })}
    >
      {format}
    </Button>
  ))
}
