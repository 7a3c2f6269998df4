// The worker's side of a conversion.

export interface Text {
    text: string;
    /** Sentences on what was left out, and on what may be misread. */
    warnings: string[];
}

export type Converted = Partial<Text> & { problem?: string };

/** Answers each file with its text, or with what `explain` says of the failure. */
export function serve(convert: (bytes: ArrayBuffer) => Promise<Text>, explain: (error: unknown) => string): void {
    addEventListener("message", ({ data }: MessageEvent<ArrayBuffer>) => {
        const reply = (converted: Converted) => postMessage(converted);
        convert(data).then(reply, (error: unknown) => reply({ problem: explain(error) }));
    });
}
