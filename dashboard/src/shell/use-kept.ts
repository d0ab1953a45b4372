import { useState } from 'react'

/** State that belongs to an entry of the browser's history, so that it is there again after "back". */
export function useKept<Value>(name: string, initial: Value): [Value, (value: Value) => void] {
  const [value, setValue] = useState<Value>(() => history.state?.[name] ?? initial)
  const set = (next: Value): void => {
    keep(name, next)
    setValue(next)
  }
  return [value, set]
}

export function keep(name: string, value: unknown): void {
  history.replaceState({ ...history.state, [name]: value }, '')
}
