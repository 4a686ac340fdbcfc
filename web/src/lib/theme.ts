import { savedStore, Store } from "./store";

/** "light", "dark", or empty to follow the system. */
export const themeChoice = savedStore("localStorage", "theme");
/** The theme in use. */
export const theme = new Store("");

const system = matchMedia("(prefers-color-scheme: dark)");

function apply(): void {
  const name = themeChoice.get() || (system.matches ? "dark" : "light");
  document.documentElement.dataset.theme = name;
  theme.set(name);
}

apply();
themeChoice.subscribe(apply);
system.addEventListener("change", apply);

/** Choosing the system's theme follows the system again. */
export function switchTheme(): void {
  const other = theme.get() === "dark" ? "light" : "dark";
  themeChoice.set((other === "dark") === system.matches ? "" : other);
}
