// The worker's side of a conversion.

export interface Converted {
    text?: string;
    problem?: string;
}

/** Answers each file with its text, or with what `explain` says of the failure. */
export function serve(convert: (bytes: ArrayBuffer) => Promise<string>, explain: (error: unknown) => string): void {
    addEventListener("message", ({ data }: MessageEvent<ArrayBuffer>) => {
        const reply = (converted: Converted) => postMessage(converted);
        convert(data).then(
            (text) => reply({ text }),
            (error: unknown) => reply({ problem: explain(error) }),
        );
    });
}
