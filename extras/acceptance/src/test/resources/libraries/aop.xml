<aspectj>
  <weaver options="-Xlint:ignore">
    <include within="org.example.WovenCases..*"/>
    <include within="org.springframework.transaction.aspectj.*"/>
  </weaver>
</aspectj>
