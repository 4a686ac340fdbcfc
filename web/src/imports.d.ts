// esbuild loads these as text.
declare module "*.md" {
  const text: string;
  export default text;
}

declare module "*.css";
