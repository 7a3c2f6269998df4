# Installs the Waggle client from {{url}} as .local\bin\waggle.exe in your profile folder, and changes nothing else.
# For Windows PowerShell 5.1 and PowerShell 7.
#
# In a block, so that a partly downloaded script does nothing and no setting stays in the caller's shell.
# Errors are thrown, because `exit` would close that shell.
& {
    $ErrorActionPreference = 'Stop'
    $url = '{{url}}'

    function Stop-Install([string] $Reason) {
        throw "$Reason; nothing was installed"
    }

    # Follows redirects itself, because Windows PowerShell would follow one to plain HTTP.
    function Save-Download([string] $Name, [string] $Folder) {
        $address = [Uri] "$url/downloads/$Name"
        foreach ($hop in 0..5) {
            $request = [Net.WebRequest]::CreateHttp($address)
            $request.AllowAutoRedirect = $false
            # A proxy would carry plain HTTP off this machine.
            if ($address.IsLoopback) { $request.Proxy = $null }
            try {
                $response = $request.GetResponse()
            } catch {
                $cause = $_.Exception.GetBaseException()
                if ($cause -isnot [Net.WebException] -or -not $cause.Response) {
                    Stop-Install "cannot download $address ($($cause.Message))"
                }
                $response = $cause.Response
            }
            try {
                $status = [int] $response.StatusCode
                if ($status -eq 200) {
                    $path = Join-Path $Folder $Name
                    $file = [IO.File]::Create($path)
                    try { $response.GetResponseStream().CopyTo($file) } finally { $file.Dispose() }
                    return $path
                }
                if ($status -notin 301, 302, 303, 307, 308) { Stop-Install "cannot download $address (status $status)" }
                $address = [Uri]::new($address, [string] $response.Headers['Location'])
                if ($address.Scheme -ne 'https') { Stop-Install "cannot download $address (a redirect must use HTTPS)" }
            } finally {
                $response.Close()
            }
        }
        Stop-Install "cannot download $address (too many redirects)"
    }

    # Windows on ARM runs the x86-64 program, too.
    function Save-VerifiedArchive([string] $Folder) {
        $sums = [IO.File]::ReadAllText((Save-Download 'SHA256SUMS' $Folder))
        foreach ($toolchain in 'msvc', 'gnu') {
            $name = "waggle-client-x86_64-pc-windows-$toolchain.zip"
            if ($sums -match "(?m)^([0-9a-f]{64}) [ *]$([regex]::Escape($name))\r?$") {
                $expected = $Matches[1]
                $archive = Save-Download $name $Folder
                $digest = [Security.Cryptography.SHA256]::Create().ComputeHash([IO.File]::ReadAllBytes($archive))
                if ([BitConverter]::ToString($digest).Replace('-', '') -ne $expected) {
                    Stop-Install "$name does not match its checksum"
                }
                return $archive
            }
        }
        Stop-Install 'this gateway does not offer a client for Windows; ask its administrator'
    }

    function Expand-Program([string] $Archive, [string] $Path) {
        Add-Type -AssemblyName System.IO.Compression.FileSystem
        $zip = [IO.Compression.ZipFile]::OpenRead($Archive)
        try {
            $entry = $zip.GetEntry('waggle.exe')
            if (-not $entry) { Stop-Install 'cannot unpack waggle.exe from the archive' }
            [IO.Compression.ZipFileExtensions]::ExtractToFile($entry, $Path)
        } finally {
            $zip.Dispose()
        }
    }

    # A virus scanner may hold a program open for a moment.
    function Move-Patiently([string] $From, [string] $To) {
        foreach ($attempt in 1..20) {
            try { return [IO.File]::Move($From, $To) } catch { Start-Sleep -Milliseconds 250 }
        }
        [IO.File]::Move($From, $To)
    }

    # A running program can be renamed, but not overwritten or deleted. A later installation deletes it.
    function Set-Program([string] $New, [string] $Program) {
        $old = "$Program.$([Guid]::NewGuid()).old"
        if ([IO.File]::Exists($Program)) { Move-Patiently $Program $old }
        try {
            Move-Patiently $New $Program
        } finally {
            if ([IO.File]::Exists($old) -and -not [IO.File]::Exists($Program)) { Move-Patiently $old $Program }
        }
        foreach ($path in [IO.Directory]::GetFiles([IO.Path]::GetDirectoryName($Program), 'waggle.exe.*.old')) {
            Remove-Item -LiteralPath $path -Force -ErrorAction SilentlyContinue
        }
    }

    if (([Uri] $url).Scheme -ne 'https' -and -not ([Uri] $url).IsLoopback) {
        Stop-Install "$url does not use HTTPS, so a download could be altered on its way"
    }
    if (-not $env:USERPROFILE) { Stop-Install "this installer is for Windows; see $url/" }
    if ($ExecutionContext.SessionState.LanguageMode -ne 'FullLanguage') {
        Stop-Install "a policy restricts PowerShell here; ask your administrator to install the client from $url/"
    }

    # Not in AppData, of which a packaged desktop program sees a private copy.
    $folder = [IO.Path]::Combine($env:USERPROFILE, '.local', 'bin')
    $program = Join-Path $folder 'waggle.exe'
    $work = [IO.Directory]::CreateDirectory((Join-Path $folder ".waggle.$([Guid]::NewGuid())")).FullName
    $protocols = [Net.ServicePointManager]::SecurityProtocol
    try {
        # Zero leaves the choice to Windows. Older defaults lack TLS 1.2.
        if ([int] $protocols -ne 0) {
            [Net.ServicePointManager]::SecurityProtocol = $protocols -bor [Net.SecurityProtocolType]::Tls12
        }
        $new = Join-Path $work 'waggle.exe'
        Expand-Program (Save-VerifiedArchive $work) $new
        try { $version = & $new --version } catch { Stop-Install "the program does not run on this machine ($_)" }
        if ($LASTEXITCODE -ne 0) { Stop-Install 'the program does not run on this machine' }
        Set-Program $new $program
    } finally {
        [Net.ServicePointManager]::SecurityProtocol = $protocols
        Remove-Item -LiteralPath $work -Recurse -Force -ErrorAction SilentlyContinue
    }
    "Installed $version as $program"
    'Next: & "$env:USERPROFILE\.local\bin\waggle.exe" connect ' + $url
}
