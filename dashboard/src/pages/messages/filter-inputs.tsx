import { TextInput } from '@mantine/core'
import type { ReactNode } from 'react'
import type { Fields } from '../../parts/use-fields.ts'
import { t } from '../../text/language.ts'

/** The filters that searches and the live tail share. */
export function FilterInputs({
  fields: { text },
}: {
  readonly fields: Pick<Fields<'tags' | 'sql' | 'grep'>, 'text'>
}): ReactNode {
  return (
    <>
      <TextInput label={t('Tags')} placeholder="created || paid" {...text('tags')} />
      <TextInput
        label={t('SQL filter on properties')}
        placeholder="region = 'eu' AND total > 100"
        {...text('sql')}
      />
      <TextInput label={t('Text in body or keys')} {...text('grep')} />
    </>
  )
}
