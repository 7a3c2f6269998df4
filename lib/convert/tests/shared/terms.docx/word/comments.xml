<w:comments xmlns:w="http://schemas.openxmlformats.org/wordprocessingml/2006/main" xmlns:r="http://schemas.openxmlformats.org/officeDocument/2006/relationships">
  <w:comment w:id="1"><w:p><w:r><w:t>SECRET</w:t></w:r></w:p></w:comment>
</w:comments>
