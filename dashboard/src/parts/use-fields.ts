import { type ChangeEvent, useState } from 'react'

type Changed = (event: ChangeEvent<HTMLInputElement | HTMLTextAreaElement | HTMLSelectElement>) => void

/** The texts of a form. The server checks them. */
export interface Fields<Name extends string> {
  readonly values: Readonly<Record<Name, string>>
  set(name: Name, value: string): void
  setAll(values: Readonly<Record<Name, string>>): void
  /** Properties for an input whose `onChange` gets an event. */
  text(name: Name): { value: string; onChange: Changed }
  /** Properties for an input whose `onChange` gets the value. */
  choice(name: Name): { value: string; onChange: (value: string) => void }
  /** Properties for a checkbox. Its value is `true` or `false`. */
  flag(name: Name): { checked: boolean; onChange: (event: ChangeEvent<HTMLInputElement>) => void }
}

export function useFields<Name extends string>(initial: Readonly<Record<Name, string>>): Fields<Name> {
  const [values, setValues] = useState(initial)
  const set = (name: Name, value: string): void => setValues((old) => ({ ...old, [name]: value }))
  return {
    values,
    set,
    setAll: setValues,
    text: (name) => ({ value: values[name], onChange: ({ target }) => set(name, target.value) }),
    choice: (name) => ({ value: values[name], onChange: (value) => set(name, value) }),
    flag: (name) => ({
      checked: values[name] === 'true',
      onChange: ({ target }) => set(name, String(target.checked)),
    }),
  }
}
