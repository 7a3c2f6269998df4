//! Word, OpenDocument, HTML and PDF files, through the real `pandoc` and `pdftotext`.

use std::io::{Cursor, Write as _};

use anyhow::{Result, ensure};

use super::{IMPORT, Office, attempt};

/// A PDF of one page with these drawing commands. Readers rebuild the missing table of offsets.
fn pdf(commands: &str) -> String {
    format!(
        "%PDF-1.4\n1 0 obj <</Type /Catalog /Pages 2 0 R>> endobj\n2 0 obj <</Type /Pages /Kids [3 0 R] /Count 1>> endobj\n\
         3 0 obj <</Type /Page /Parent 2 0 R /MediaBox [0 0 600 800] /Contents 4 0 R \
         /Resources <</Font <</F <</Type /Font /Subtype /Type1 /BaseFont /Helvetica>>>>>>>> endobj\n\
         4 0 obj <</Length {}>> stream\n{commands}\nendstream endobj\ntrailer <</Root 1 0 R>>\n%%EOF\n",
        commands.len()
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn each_kind_is_read_and_a_bad_file_stops_no_other() -> Result<()> {
    let office = Office::start().await?;
    office.write("secret.txt", "Not for anybody.")?;
    let frame = format!("<iframe src=\"{}\"></iframe>", office.path("secret.txt").display());
    office.write(
        "wiki/page.html",
        format!("<h1>Pets</h1><p>Dogs are welcome.</p><script>x()</script>{frame}"),
    )?;
    office.write("days.md", "# Days\n\nWe have 25 days.\n")?;
    for kind in ["docx", "odt"] {
        let (code, _, errors) = attempt(office.command("pandoc", &format!("days.md -o wiki/days.{kind}"))).await?;
        ensure!(code == 0, "{errors}");
    }
    let table = "BT /F 12 Tf 72 700 Td (Oslo) Tj 200 0 Td (90) Tj -200 -14 Td (Lyon) Tj 200 0 Td (70) Tj ET";
    office.write("wiki/lunch.pdf", pdf(table))?;
    office.write("wiki/scan.pdf", pdf("72 72 100 100 re f"))?;
    office.write("wiki/broken.docx", "no archive")?;
    let expected = [
        "days.docx › Days\nWe have 25 days.",
        "days.odt › Days\nWe have 25 days.",
        "lunch.pdf\nOslo 90\nLyon 70",
        "page.html › Pets\nDogs are welcome.",
    ];

    let (_, report, errors) = attempt(office.waggle(&office.cara, &format!("{IMPORT} wiki"))?).await?;
    assert_eq!(office.texts().await?, expected, "{report} {errors}");
    let skipped = report["skipped"].to_string();
    assert!(
        skipped.contains("broken.docx") && skipped.contains("may be a scan"),
        "{skipped}"
    );

    // A machine without the programs names them, and takes no page away.
    let mut bare = office.waggle(&office.cara, &format!("{IMPORT} --yes wiki"))?;
    bare.env("PATH", office.path("nothing"));
    let (code, report, _) = attempt(bare).await?;
    let skipped = report["skipped"].to_string();
    assert!(
        code != 0 && skipped.contains("install pandoc") && skipped.contains("poppler-utils"),
        "{report}"
    );
    assert_eq!(office.texts().await?, expected);
    Ok(())
}

/// The archive, with the word MARK in one of its files replaced.
fn with_xml(archive: &[u8], name: &str, xml: &str) -> Result<Vec<u8>> {
    let mut archive = zip::ZipArchive::new(Cursor::new(archive))?;
    let body = std::io::read_to_string(archive.by_name(name)?)?;
    let mut copy = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for number in 0..archive.len() {
        if Some(number) != archive.index_for_name(name) {
            copy.raw_copy_file(archive.by_index_raw(number)?)?;
        }
    }
    copy.start_file(name, zip::write::SimpleFileOptions::default())?;
    copy.write_all(body.replace("MARK", xml).as_bytes())?;
    Ok(copy.finish()?.into_inner())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_text_box_is_read_once_after_its_paragraph() -> Result<()> {
    let office = Office::start().await?;
    office.write("days.md", "We haveMARK 25 days.\n\nAsk early.\n")?;
    let boxed = "<w:txbxContent><w:p><w:pPr><w:pStyle w:val='Heading1'/></w:pPr>\
                 <w:r><w:t>R&amp;D has 30.</w:t></w:r></w:p></w:txbxContent>";
    let of_word = format!(
        "</w:t></w:r><w:r><mc:AlternateContent xmlns:mc='http://schemas.openxmlformats.org/markup-compatibility/2006'>\
         <mc:Choice><w:drawing>{boxed}</w:drawing></mc:Choice><mc:Fallback><w:pict>{boxed}</w:pict></mc:Fallback>\
         </mc:AlternateContent></w:r><w:del><w:r><w:pict>{boxed}</w:pict></w:r></w:del><w:r><w:t xml:space='preserve'>"
    );
    let of_writer = "<draw:frame><draw:text-box><text:p>R&amp;D has 30.</text:p></draw:text-box></draw:frame>";
    for (file, body, xml) in [
        ("days.docx", "word/document.xml", of_word.as_str()),
        ("days.odt", "content.xml", of_writer),
    ] {
        let (code, _, errors) = attempt(office.command("pandoc", &format!("days.md -o {file}"))).await?;
        ensure!(code == 0, "{errors}");
        office.write(
            &format!("wiki/{file}"),
            with_xml(&std::fs::read(office.path(file))?, body, xml)?,
        )?;
    }
    office.import("wiki").await?;
    let expected =
        ["days.docx", "days.odt"].map(|file| format!("{file}\nWe have 25 days.\n\nR&D has 30.\n\nAsk early."));
    assert_eq!(office.texts().await?, expected);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_keeps_its_header_and_a_footnote_its_heading() -> Result<()> {
    let office = Office::start().await?;
    office.write(
        "a.md",
        "# Days\n\nWe have 25.^[Except interns.]\n\n# Lunch\n\n|City|Rate|\n|-|-|\n|Oslo|90|\n",
    )?;
    std::fs::create_dir(office.path("wiki"))?;
    let mut expected = Vec::new();
    for file in ["a.docx", "a.odt"] {
        let (code, _, errors) = attempt(office.command("pandoc", &format!("a.md -o wiki/{file}"))).await?;
        ensure!(code == 0, "{errors}");
        expected.push(format!("{file} › Days\nWe have 25.[^1]\n\n[^1]: Except interns."));
        expected.push(format!("{file} › Lunch\n| City | Rate |\n|---|---|\n| Oslo | 90 |"));
    }
    office.import("wiki").await?;
    assert_eq!(office.texts().await?, expected);
    Ok(())
}
